package rdb

import (
	"errors"
	"fmt"
	"hash/crc64"
)

var (
	// ErrDamaged means that the input is truncated, inconsistent or not RDB at all.
	ErrDamaged = errors.New("damaged RDB data")
	// ErrVersion means that the input has an RDB version that this package does not know.
	ErrVersion = errors.New("unsupported RDB version")
	// ErrUnsupported means that the input may be intact, but has an encoding that this package cannot read or skip.
	ErrUnsupported = errors.New("unsupported RDB data")
	// ErrAOF means that the input is the beginning of an append-only file, and lacks the later writes.
	ErrAOF = errors.New("part of an append-only file")
	// ErrChecksum means that the input does not match its checksum.
	ErrChecksum = errors.New("wrong RDB checksum")
	// ErrTooLarge means that a payload expands beyond the caller's limit.
	ErrTooLarge = errors.New("the value is too large")
)

// RDB versions.
const (
	versionChecksum = 5 // the first with a checksum
	versionRedis5   = 9
	versionRedis70  = 10
	versionRedis72  = 11
	versionRedis74  = 12
	versionRedis88  = 14
	versionValkey9  = 80
)

// readableVersion reports whether v can be an RDB version. A new version only adds types and records, so
// the known ones stay readable. Redis numbers its versions below Valkey's.
func readableVersion(v int) bool { return v >= 1 && v <= 999 }

// Ways to convert unsupported data.
const (
	convertOld  = "start a Redis that reads it, version 4 to 7, run SAVE there and use the new file"
	convertBeta = "start the pre-release version that wrote it, "
	convertNew  = "delete or rewrite such keys at the source, or leave them out with raftkv migrate --scan --skip-unsupported"
)

// UnsupportedError is the ErrUnsupported of one type or record.
type UnsupportedError struct {
	Feature string
	advice  string
}

func (e *UnsupportedError) Error() string {
	return fmt.Sprintf("%v: %s; %s", ErrUnsupported, e.Feature, e.advice)
}

func (e *UnsupportedError) Unwrap() error { return ErrUnsupported }

// unreadable returns why a type byte or record of a version cannot be read, or nil if it can.
func unreadable(op uint64, version int) error {
	valkey := version >= versionValkey9
	switch {
	case op == typeHashZipmap:
		return &UnsupportedError{"a hash in the zipmap encoding of Redis 2.4 and older", convertOld}
	case op == typeModuleBeta:
		return &UnsupportedError{"a module value of a Redis 4.0 release candidate", convertNew}
	case op == opFunctionBeta:
		return &UnsupportedError{"functions of a Redis 7.0 release candidate", convertBeta + "run FUNCTION FLUSH and SAVE there, and load the functions from their source"}
	case op == opKeyMetadata:
		return &UnsupportedError{"module metadata on keys, or a slot import", convertNew}
	case !valkey && version >= versionRedis74 && (op == typeHashValkeyTTL || op == typeHashListpackBeta):
		return &UnsupportedError{"hash field TTLs of a Redis 7.4 release candidate", "start Redis 7.4 or newer on it, run SAVE there and use the new file"}
	case op <= typeStreamActive && op != typeUnused, valkey && op == typeHashValkeyTTL, !valkey && op >= typeHashTTL && op <= typeArray:
		return nil
	case !valkey && version > versionRedis88 && (op == opHashTemplates || op >= typeHashTemplateFirst && op <= typeHashTemplateLast):
		return &UnsupportedError{"hash templates of Redis 8.10", convertNew}
	case version > versionRedis88 && version != versionValkey9:
		return &UnsupportedError{fmt.Sprintf("type %d of RDB version %d, which is newer than this program", op, version), convertNew}
	}
	return fmt.Errorf("%w: unknown value type %d in version %d", ErrDamaged, op, version)
}

// The byte before a key, which gives the encoding of its value.
const (
	typeString            = 0
	typeList              = 1
	typeSet               = 2
	typeZSetText          = 3
	typeHash              = 4
	typeZSet              = 5
	typeModuleBeta        = 6
	typeModule            = 7
	typeUnused            = 8
	typeHashZipmap        = 9
	typeListZiplist       = 10
	typeIntset            = 11
	typeZSetZiplist       = 12
	typeHashZiplist       = 13
	typeListZiplists      = 14
	typeStream            = 15
	typeHashListpack      = 16
	typeZSetListpack      = 17
	typeListListpacks     = 18
	typeStreamCounters    = 19 // each stream type extends the previous one
	typeSetListpack       = 20
	typeStreamActive      = 21
	typeHashValkeyTTL     = 22 // from here on, Redis and Valkey assign numbers independently
	typeHashListpackBeta  = 23
	typeHashTTL           = 24
	typeHashListpackTTL   = 25
	typeStreamProducers   = 26
	typeStreamReleased    = 27
	typeArray             = 28
	typeHashTemplateFirst = 29
	typeHashTemplateLast  = 32
)

// The other records of a file.
const (
	opLowest        = 200 // no value type comes near it
	opHashTemplates = 242
	opKeyMetadata   = 243
	opSlotSizes     = 244
	opFunction      = 245
	opFunctionBeta  = 246
	opModuleData    = 247
	opIdle          = 248
	opFrequency     = 249
	opProperty      = 250
	opDatabaseSizes = 251
	opExpireMillis  = 252
	opExpireSeconds = 253
	opDatabase      = 254
	opEnd           = 255
)

// Flags of a stream entry.
const (
	entryDeleted     = 1
	entrySharedNames = 2
)

var jones = crc64.MakeTable(0x95ac9329ac4bc9b5)

// checksum extends a CRC-64/REDIS, which lacks the inversions that package crc64 applies.
func checksum(sum uint64, b []byte) uint64 { return ^crc64.Update(^sum, jones, b) }
