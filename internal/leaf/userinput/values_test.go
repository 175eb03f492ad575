package userinput

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
)

// check parses each key of read to its value, and has each key of refused fail with its value in the message.
func check[T comparable](t *testing.T, parse func(string) (T, error), read map[string]T, refused map[string]string) {
	t.Helper()
	for text, want := range read {
		for _, pasted := range []string{text, " " + text + "\r\n", byteOrderMark + text} {
			if got, err := parse(pasted); err != nil || got != want {
				t.Errorf("%q: got %v, %v; want %v", pasted, got, err, want)
			}
		}
	}
	refused[""], refused[strings.Repeat("1", ValueBytesMax+1)] = "expected", "at most 128"
	for text, cause := range refused {
		if got, err := parse(text); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: got %v, %v; want an error with %q", text, got, err, cause)
		}
	}
}

func TestSize(t *testing.T) {
	check(t, Size, map[string]int64{
		"0": 0, "010": 10, "+5": 5, "400B": 400, "12 bytes": 12, "1GB": 1e9, "1gb": 1e9, "1 G": 1e9, "1Gi": 1 << 30,
		"1.5GiB": 3 << 29, ".5kB": 500, "0.1KiB": 102, "1_000": 1000, "1,500": 1500, "1,000MB": 1e9,
		"1,234,567kB": 1234567000, "1,024.5kB": 1024500, "1\u00A0MB": 1e6, "9223372036854775807": 1<<63 - 1,
	}, map[string]string{
		"1,5GB": "comma", "1,500GB": "comma", "1,50": "comma", "0,500": "comma", "1.000,5MB": "comma",
		"1.500": "whole", "1.000": "whole", "1.2.3MB": "a size", "-1": "negative", "-1GB": "negative",
		"8EiB": "too large", "9223372036854775808": "too large", "NaN": "a size", "Inf": "a size", "1e9": "a size",
		"GB": "a size", "10MB/s": "a size", "1 000": "a size", "0.0001kB": "less than one byte", "1iB": "a size",
	})
}

// Flags were read with humanize once, and scripts rely on what its units mean.
func TestSizeUnitsMeanWhatHumanizeMeans(t *testing.T) {
	for _, prefix := range strings.Split("k K m M g G t T p P e E", " ") {
		for _, suffix := range []string{"", "B", "b", "i", "iB", "ib"} {
			text := "1.5" + prefix + suffix
			want, _ := humanize.ParseBytes(text)
			for _, parse := range []func(string) (int64, error){Size, Rate} {
				if got, err := parse(text); err != nil || uint64(got) != want {
					t.Errorf("%s: got %d, %v; want %d", text, got, err, want)
				}
			}
		}
	}
}

func TestRate(t *testing.T) {
	check(t, Rate, map[string]int64{
		"10MB": 1e7, "10MB/s": 1e7, "10mb/s": 1e7, "20 MiB / sec": 20 << 20, "500/s": 500, "10MBps": 1e7,
		"1Gbit/s": 125e6, "10Gbit": 125e7, "100Mbps": 125e5,
	}, map[string]string{
		"10Mb/s": "bits or bytes", "1,5GB/s": "comma", "10MB/h": "per second", "-1MB/s": "negative",
		"/s": "per second", "4bit/s": "less than one byte",
	})
}

func TestDuration(t *testing.T) {
	check(t, Duration, map[string]time.Duration{
		"0": 0, "-0s": 0, "+5s": 5 * time.Second, "1h30m": 90 * time.Minute, "1h 30min": 90 * time.Minute,
		"1.5h": 90 * time.Minute, "7d": 7 * day, "7D": 7 * day, "7 days": 7 * day, "2w1d": 15 * day, "1µs": 1000,
		"P7D": 7 * day, "P1DT1H30M": day + 90*time.Minute, "PT0.5S": time.Second / 2,
		"2562047h47m16.854775807s": 1<<63 - 1,
	}, map[string]string{
		"30": "no unit", "1h30": "no unit", "1,5h": "comma", "1M": "minutes or months", "1y": "vary", "-1s": "negative",
		"P1M": "a duration", "P": "a duration", "106752d": "too long", "NaN": "a duration", "d": "a duration",
		"1h-5m": "a duration", "1:30": "expected a duration", "5 parsecs": "a duration",
	})
}

func TestTime(t *testing.T) {
	zone := time.FixedZone("", 2*3600)
	parse := func(text string) (string, error) {
		at, err := Time(text, zone)
		return at.UTC().Format("01-02 15:04:05.9"), err
	}
	check(t, parse, map[string]string{
		"2026-01-31T12:00:00Z": "01-31 12:00:00", "2026-01-31t12:00:00.5z": "01-31 12:00:00.5",
		"2026-01-31T12:00:00+01:00": "01-31 11:00:00", "2026-01-31 12:00:00 -0130": "01-31 13:30:00",
		"2026-01-31 12:00+01": "01-31 11:00:00", "2026-01-31 12:00 UTC": "01-31 12:00:00",
		"2026-01-31 9:05": "01-31 07:05:00", "2026-01-31": "01-30 22:00:00", "2026/1/31Z": "01-31 00:00:00",
	}, map[string]string{
		"01/02/2026": "ambiguous", "1.2.2026 12:00": "ambiguous", "2026-02-30": "no such day", "12:00": "a date",
		"2026-01-31 25:00": "no such day", "2026-01-31 12:00 CST": "a date", "2026-01-31-12": "a date",
	})
}

func TestATimeThatDeletesNeedsAZoneOutsideUTC(t *testing.T) {
	tokyo := time.FixedZone("", 9*3600)
	if _, err := CertainTime("2026-01-31", tokyo); err == nil || !strings.Contains(err.Error(), "T00:00:00+09:00") {
		t.Errorf("without a zone: %v", err)
	}
	for text, local := range map[string]*time.Location{"2026-01-31": time.UTC, "2026-01-31 09:00+09:00": tokyo} {
		if at, err := CertainTime(text, local); err != nil || !at.Equal(time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)) {
			t.Errorf("%s: got %v, %v", text, at, err)
		}
	}
}

func TestKafkaSettings(t *testing.T) {
	for pair, want := range map[string]string{
		"retention.ms=7d": "604800000", "retention.ms=-1": "-1", "retention.ms=86,400,000": "86400000",
		"retention.ms=PT1S": "1000", "flush.ms=9223372036854775807": "9223372036854775807", "retention.ms=soon": "soon",
		"segment.bytes=1GiB": "1073741824", "retention.bytes=-1": "-1", "remote.storage.enable=False": "false",
		"cleanup.policy=compact,delete": "compact,delete", "errors.deadletterqueue.topic.name=7d": "7d",
		"retention.ms=1us": "whole milliseconds", "retention.ms=1.5": "whole number", "retention.ms=1y": "vary",
		"leader.replication.throttled.rate=10MB/s": "10000000", "log.cleaner.io.max.bytes.per.second=1e6": "1e6",
		"retention.bytes=1,5GB": "comma", "min.cleanable.dirty.ratio=0,5": "comma",
	} {
		key, value, _ := strings.Cut(pair, "=")
		got, err := KafkaSettings(map[string]string{key: value})
		if err == nil && got[key] != want || err != nil && (want == value || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, %v; want %s", pair, got, err, want)
		}
	}
}

func TestNumbersAndBooleans(t *testing.T) {
	check(t, Int, map[string]int64{"0": 0, "00": 0, "010": 10, "-08": -8, "0x10": 16, "1,000": 1000, "1_000": 1000},
		map[string]string{"1.5": "whole", "1,5": "whole", "1.000": "whole", "9223372036854775808": "out of range"})
	check(t, Float, map[string]float64{"2.5": 2.5, "-1e3": -1000, "50,000": 50000},
		map[string]string{"2,5": "comma", "1,500": "comma", "NaN": "a number", "inf": "a number", "1e999": "a number"})
	check(t, Bool, map[string]bool{"true": true, "True": true, "YES": true, "1": true, "False": false, "off": false},
		map[string]string{"2": "true or false", "ja": "true or false"})
}

func TestAdoptedFlagsReadValuesAsThisPackageDoes(t *testing.T) {
	root, child := &cobra.Command{}, &cobra.Command{Use: "child"}
	root.AddCommand(child)
	wait := root.PersistentFlags().Duration("wait", 0, "")
	count, ratio := child.Flags().Int32("count", 0, ""), child.Flags().Float64("ratio", 0, "")
	force, ids := child.Flags().Bool("force", true, ""), child.Flags().Int32Slice("ids", nil, "")
	words := func() string {
		return strings.Join(strings.Fields(root.PersistentFlags().FlagUsages()+child.Flags().FlagUsages()), " ")
	}
	help := strings.ReplaceAll(words(), "[=true|false]", "")
	AdoptFlags(root)
	AdoptFlags(root)
	if got := words(); got != help {
		t.Errorf("the help changed from\n%s\nto\n%s", help, got)
	}
	err := child.ParseFlags(strings.Fields("--wait 1d --count 010 --ratio 0.5 --force=No --ids 010,2 --ids 3"))
	if got := fmt.Sprint(*wait, *count, *ratio, *force, *ids, err); got != "24h0m0s 10 0.5 false [10 2 3] <nil>" {
		t.Errorf("got %s", got)
	}
	for _, argument := range []string{"--wait=-1s", "--ratio=NaN", "--count=4294967297", "--ids=1,x"} {
		if child.ParseFlags([]string{argument}) == nil {
			t.Errorf("%s was accepted", argument)
		}
	}
}

func FuzzDurationReadsWhatGoReads(f *testing.F) {
	for _, seed := range []string{"1h2m3.5s", "1.s", ".5ms", "0", "+0", "1μs", "00010m"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := Duration(text)
		want, goErr := time.ParseDuration(text)
		if goErr != nil || strings.HasPrefix(text, "-") || len(text) > ValueBytesMax {
			return
		}
		if err != nil || (got-want).Abs() > ValueBytesMax { // Go drops the fraction of a nanosecond in each term.
			t.Errorf("%q: got %v, %v; want %v", text, got, err, want)
		}
	})
}
