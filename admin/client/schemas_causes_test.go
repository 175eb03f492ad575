package client

import (
	"strings"
	"testing"
)

func TestAnIncompatibilityIsExplainedInWords(t *testing.T) {
	const tail = `, {oldSchemaVersion: 3}, {oldSchema: '{"doc":"{errorType:"X", description:"no"}"}'}, ` +
		`{validateFields: 'false', compatibility: 'FULL'}`
	const otherType = "Incompatible because of different schema type"
	const against = "Against version 3, at the level FULL: "
	for list, want := range map[string]string{
		`{errorType:'A', description:'At '/a' it lacks a default', additionalInfo:'note'}, ` +
			`{errorType:'B', description:'The type differs', additionalInfo:''}` + tail: against +
			"At '/a' it lacks a default (note); The type differs",
		`{errorType:"A", description:"A field at '#/1' is "gone""}` + tail: against + `A field at '#/1' is "gone"`,
		otherType + tail:            against + otherType,
		"words of another registry": "words of another registry",
	} {
		if got := explainIncompatible("No, details: [" + list + "]"); got != "No. "+want {
			t.Errorf("got %q, expected %q", got, want)
		}
		if got := (Compatibility{Messages: strings.Split(list, ", ")}).Explanation(); got != want {
			t.Errorf("got %q, expected %q", got, want)
		}
	}
}
