package cli

import (
	"testing"

	"github.com/ister-mq/ister/admin/client"
)

func TestOnlyAWholeResultExitsWithZero(t *testing.T) {
	for result, want := range map[client.Result]int{
		client.Whole:            ExitOK,
		{Extent: client.Partly}: ExitPrecondition,
		{}:                      ExitUnavailable,
	} {
		if got := ExitStatus(result.Err()); got != want {
			t.Errorf("%+v: got exit code %d, expected %d", result, got, want)
		}
	}
}
