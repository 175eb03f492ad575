package uptime

import (
	"maps"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"unsafe"
)

// entryCounter sums the lengths of all maps, slices and channels that a value leads to, by the field that holds them.
// That names a leak, and finds one too small to show in the size of the heap. It does not see what only a closure or a
// goroutine's stack holds. It takes no locks, so every other goroutine must be blocked.
type entryCounter struct {
	seen    map[object]bool
	byField map[string]int64
}

type object struct {
	address unsafe.Pointer
	of      reflect.Type
	length  int
}

// foreignTypes begin the names of types that lead out of a node.
var foreignTypes = []string{"simnet.", "testing.", "reflect.", "abi.", "time.", "impl.", "filedesc.", "protoregistry."}

func countEntries(root any) map[string]int64 {
	c := entryCounter{seen: map[object]bool{}, byField: map[string]int64{}}
	c.visit(reflect.ValueOf(root), "root")
	return c.byField
}

// isNew reports the first visit of what a pointer, map, slice or channel refers to.
func (c entryCounter) isNew(v reflect.Value) bool {
	key := object{address: v.UnsafePointer(), of: v.Type()}
	if v.Kind() == reflect.Slice {
		key.length = v.Len()
	}
	wasSeen := c.seen[key]
	c.seen[key] = true
	return !wasSeen
}

func (c entryCounter) visit(v reflect.Value, field string) {
	switch v.Kind() {
	case reflect.Interface:
		c.visit(v.Elem(), field)
	case reflect.Pointer:
		if c.isNew(v) {
			c.visit(v.Elem(), field)
		}
	case reflect.Struct:
		c.visitFields(v, field)
	case reflect.Array:
		c.visitElements(v, field)
	case reflect.Map, reflect.Slice, reflect.Chan:
		isBuffer := v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8
		if !isBuffer && c.isNew(v) {
			c.byField[field] += int64(v.Len())
			c.visitElements(v, field)
		}
	}
}

func (c entryCounter) visitElements(v reflect.Value, field string) {
	if v.Kind() == reflect.Chan {
		return
	}
	for key, element := range v.Seq2() {
		c.visit(key, field)
		c.visit(element, field)
	}
}

func (c entryCounter) visitFields(v reflect.Value, holder string) {
	name, _, _ := strings.Cut(v.Type().String(), "[")
	for _, prefix := range foreignTypes {
		if strings.HasPrefix(name, prefix) {
			return
		}
	}
	switch name {
	case "atomic.Pointer": // Its first field is an empty array of the pointer's type.
		target := v.Type().Field(0).Type.Elem().Elem()
		c.visit(reflect.NewAt(target, v.FieldByName("v").UnsafePointer()), holder)
	case "sync.Map":
		for key, value := range (*sync.Map)(v.Addr().UnsafePointer()).Range {
			c.byField[holder]++
			c.visit(reflect.ValueOf(key), holder)
			c.visit(reflect.ValueOf(value), holder)
		}
	default:
		for i := range v.NumField() {
			c.visit(v.Field(i), name+"."+v.Type().Field(i).Name)
		}
	}
}

func TestEntriesAreCountedOnceByTheirField(t *testing.T) {
	type holder struct {
		list   []int
		table  map[int]any
		shared sync.Map
		next   atomic.Pointer[holder]
	}
	first := &holder{list: []int{1}}
	first.table = map[int]any{1: first, 2: &holder{list: []int{1, 2}}}
	first.shared.Store(1, &holder{list: make([]int, 4)})
	first.next.Store(&holder{list: make([]int, 8), table: first.table})
	want := map[string]int64{"uptime.holder.list": 15, "uptime.holder.table": 2, "uptime.holder.shared": 1}
	if got := countEntries(first); !maps.Equal(got, want) {
		t.Errorf("got %v, expected %v", got, want)
	}
}
