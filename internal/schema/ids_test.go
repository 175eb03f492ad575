package schema

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"testing"
)

func TestNumbersAreNotTakenForSchemaIDs(t *testing.T) {
	oneInt, err := Parse(Source{Text: `{"type":"record","name":"R","fields":[{"name":"f","type":"int"}]}`})
	if err != nil {
		t.Fatal(err)
	}
	isReal := func(key, value []byte) (isFound bool) {
		EachMention(key, value, nil, nil, func(m Mention) { isFound = m.IsReal(func() *Schema { return oneInt }, false) })
		return isFound
	}
	random := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		if key := binary.BigEndian.AppendUint64(nil, 1<<24+random.Uint64N(1<<24)); isReal(key, nil) {
			t.Fatalf("the key %x counts as a record with an id", key)
		}
		if value := binary.AppendVarint(AppendHeader(nil, 1), random.Int64N(1<<random.IntN(31))); !isReal(nil, value) {
			t.Fatalf("the value %x does not count as a record with an id", value)
		}
	}
}

func TestBinaryValuesDoNotUseUpTheIDsOfARegistry(t *testing.T) {
	if IsWithinReach(math.MaxInt32-1, 1) || !IsWithinReach(1<<24, 1) || !IsWithinReach(1e9+5, 1e9) {
		t.Error("the reach of a registry is wrong")
	}
}
