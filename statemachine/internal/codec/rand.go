package codec

// Rand are numbers that follow from a seed (splitmix64).
type Rand uint64

func (r *Rand) Next() uint64 {
	*r += 0x9e3779b97f4a7c15
	z := uint64(*r)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// Below is a number from 0 to n-1.
func (r *Rand) Below(n int) int { return int(r.Next() % uint64(n)) }

// Indexes draws places among n: count different ones, or all of them; below 0 so many, each among all.
func (r *Rand) Indexes(n int, count int64, f func(i int)) {
	switch {
	case n == 0 || count == 0:
	case count < 0:
		for range -count {
			f(r.Below(n))
		}
	case count >= int64(n):
		for i := range n {
			f(i)
		}
	case count >= int64(n/128): // Floyd's, with a bitmap where that is smaller than a map
		taken := make([]uint8, n/8+1)
		for top := n - int(count); top < n; top++ {
			i := r.Below(top + 1)
			if taken[i/8]>>(i%8)&1 != 0 {
				i = top
			}
			taken[i/8] |= 1 << (i % 8)
			f(i)
		}
	default: // Floyd's
		taken := make(map[int]struct{}, count)
		for top := n - int(count); top < n; top++ {
			i := r.Below(top + 1)
			if _, again := taken[i]; again {
				i = top
			}
			taken[i] = struct{}{}
			f(i)
		}
	}
}
