package metadata

import (
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/ister-mq/ister/broker/internal/model"
)

// canonical returns settings as they are stored. It takes every spelling that Kafka's parser takes, and changes one
// only where strconv would not read it, so that a value is shown as it was given.
func canonical(config map[string]string, lookup func(string) (ConfigKey, bool)) map[string]string {
	out := maps.Clone(config)
	for name, value := range config {
		value = strings.TrimFunc(value, func(r rune) bool { return r <= ' ' || unicode.IsSpace(r) })
		switch k, _ := lookup(name); k.Type {
		case ConfigBoolean:
			value = strings.ToLower(value) // Clients in Python send False.
		case ConfigInt, ConfigLong:
			value = strings.Map(asciiDigit, value)
		case ConfigDouble:
			if number := javaSuffix.FindStringSubmatch(value); number != nil {
				value = number[1]
			}
		case ConfigString:
			if name == keyKeyStrategy || name == keyValueStrategy { // Serializers and Confluent's broker take the class.
				value = strings.TrimPrefix(value, "io.confluent.kafka.serializers.subject.")
			}
		}
		out[name] = value
	}
	return out
}

// javaSuffix matches a number with the letter that marks a float or a double in Java.
var javaSuffix = regexp.MustCompile(`^(.*[0-9.])[fFdD]$`)

// asciiDigit maps a decimal digit of any script to its ASCII form. Java's String.format writes such digits in some
// locales. Unicode keeps each set of ten digits together, in order.
func asciiDigit(r rune) rune {
	if r <= unicode.MaxASCII || !unicode.IsDigit(r) {
		return r
	}
	first := r
	for unicode.IsDigit(first - 1) {
		first--
	}
	return '0' + (r-first)%10
}

// KafkaForm returns a stored value as Kafka prints it once it has parsed it.
func (k ConfigKey) KafkaForm(value string) string {
	switch k.Type {
	case ConfigInt, ConfigLong:
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			return strconv.FormatInt(n, 10)
		}
	case ConfigDouble:
		if n, err := strconv.ParseFloat(value, 64); err == nil {
			return javaDouble(n)
		}
	case ConfigList:
		elements := listed(value)
		if k.Values != nil { // Such a list is a set, and short.
			var once []string
			for _, e := range elements {
				if !slices.Contains(once, e) {
					once = append(once, e)
				}
			}
			elements = once
		}
		return strings.Join(elements, ",")
	}
	return value
}

// javaDouble prints a number as Java's Double.toString does.
func javaDouble(n float64) string {
	digits, exponent := strconv.FormatFloat(n, 'f', -1, 64), ""
	if size := math.Abs(n); size != 0 && (size < 1e-3 || size >= 1e7) {
		digits, exponent, _ = strings.Cut(strconv.FormatFloat(n, 'e', -1, 64), "e")
		power, _ := strconv.Atoi(exponent)
		exponent = "E" + strconv.Itoa(power)
	}
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	return digits + exponent
}

// listed splits the value of a list.
func listed(value string) []string {
	var out []string
	for v := range strings.SplitSeq(value, ",") {
		if v = strings.TrimSpace(v); v != "" {
			out = append(out, v)
		}
	}
	return out
}

// changedList returns a list with the elements of a change appended or taken off. An element that is there already
// keeps its place.
func changedList(value string, change ListChange) string {
	elements, named := listed(value), map[string]bool{}
	if change.Remove {
		for _, e := range listed(change.Value) {
			named[e] = true
		}
		return strings.Join(slices.DeleteFunc(elements, func(e string) bool { return named[e] }), ",")
	}
	for _, e := range elements {
		named[e] = true
	}
	for _, e := range listed(change.Value) {
		if !named[e] {
			elements, named[e] = append(elements, e), true
		}
	}
	return strings.Join(elements, ",")
}

// ReplicaList is the value of a setting that lists throttled replicas: "*", or pairs of PARTITION:BROKER.
type ReplicaList struct {
	isAll    bool
	replicas map[[2]int32]bool
}

// parseReplicaList reads a list. It reports false for a value with an element that is no pair, and skips that.
func parseReplicaList(value string) (list ReplicaList, isValid bool) {
	if value == "*" {
		return ReplicaList{isAll: true}, true
	}
	list.replicas, isValid = map[[2]int32]bool{}, true
	for _, pair := range listed(value) {
		left, right, _ := strings.Cut(pair, ":")
		partition, errPartition := strconv.ParseUint(left, 10, 31)
		node, errNode := strconv.ParseUint(right, 10, 31)
		if errPartition != nil || errNode != nil {
			isValid = false
			continue
		}
		list.replicas[[2]int32{int32(partition), int32(node)}] = true
	}
	return list, isValid
}

// Has reports whether the list names the replica of a partition on a node.
func (l ReplicaList) Has(partition int32, node model.NodeID) bool {
	return l.isAll || l.replicas[[2]int32{partition, int32(node)}]
}
