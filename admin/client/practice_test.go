package client

import (
	"strings"
	"syscall"
	"testing"

	"github.com/ister-mq/ister/internal/leaf/practice"
)

func TestAdviceDoesNotLeadOutOfAPractice(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(practice.Variable, dir)
	if advice := (&Unreachable{Err: syscall.ECONNREFUSED}).Advice(); !strings.Contains(advice, dir) {
		t.Error(advice)
	}
}
