// Package hashslot maps keys to the hash slots of Redis Cluster.
package hashslot

import "strings"

// Count is the number of slots.
const Count = 16384

// Of returns the slot of a key: the CRC16 of its hash tag, which stands between
// the first { and the next }, or of the whole key if that is missing or empty.
func Of(key string) int {
	if _, rest, ok := strings.Cut(key, "{"); ok {
		if n := strings.IndexByte(rest, '}'); n > 0 {
			key = rest[:n]
		}
	}
	crc := uint16(0)
	for i := range len(key) {
		crc ^= uint16(key[i]) << 8
		for range 8 {
			if crc&0x8000 != 0 {
				crc = crc<<1 ^ 0x1021
			} else {
				crc <<= 1
			}
		}
	}
	return int(crc) % Count
}
