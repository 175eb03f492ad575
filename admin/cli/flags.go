package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/spelling"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// idValue is the id of a node, from 1 up.
type idValue struct {
	value *int32
}

func (v idValue) String() string {
	if v.value == nil || *v.value == 0 {
		return ""
	}
	return strconv.Itoa(int(*v.value))
}

func (v idValue) Type() string { return "id" }

func (v idValue) Set(text string) (err error) {
	*v.value, err = ops.ParseNodeID(text)
	return err
}

// choiceValue is one of a few words.
type choiceValue struct {
	value   *string
	allowed []string
}

func (v choiceValue) String() string {
	if v.value == nil {
		return ""
	}
	return *v.value
}

func (v choiceValue) Type() string { return strings.Join(v.allowed, "|") }

func (v choiceValue) Set(text string) error {
	if slices.Contains(v.allowed, text) {
		*v.value = text
		return nil
	}
	message := "expected " + strings.Join(v.allowed, ", ")
	if near := spelling.Nearest(text, v.allowed); near != "" {
		message += fmt.Sprintf("; did you mean %s?", near)
	}
	return fmt.Errorf("%s", message)
}

// requireFlag refuses a command without one of its flags.
func requireFlag(command *cobra.Command, name, example string) error {
	if command.Flags().Changed(name) {
		return nil
	}
	return misuse(command, fmt.Sprintf("missing flag --%s", name), fmt.Sprintf("give it, such as: %s --%s %s", command.CommandPath(), name, example))
}

// settings reads key=value pairs.
func settings(command *cobra.Command, pairs []string) (map[string]string, error) {
	out := make(map[string]string, len(pairs))
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		key = strings.TrimSpace(key)
		if !ok || key == "" {
			return nil, misuse(command, fmt.Sprintf("--config: got %q, expected key=value", pair), "for example --config retention.ms=86400000")
		}
		if _, twice := out[key]; twice {
			return nil, misuse(command, fmt.Sprintf("--config: %s is given twice", key), "give each setting once")
		}
		out[key] = value
	}
	out, err := userinput.KafkaSettings(out)
	if err != nil {
		return nil, misuse(command, "--config: "+err.Error(), "correct the value")
	}
	return out, nil
}

// unreadable is the error for a value that one of userinput's parsers refused.
func unreadable(command *cobra.Command, what, text string, cause error) error {
	return misuse(command, fmt.Sprintf("%s: got %q: %v", what, text, cause), "correct "+what)
}

func (c *call) unreadable(what, text string, cause error) error {
	return unreadable(c.command, what, text, cause)
}

// orTime is the cause for a value that may be one of some forms or a time, and that userinput refused as a position.
func orTime(forms string, cause error) error {
	if errors.Is(cause, userinput.ErrNoPosition) {
		return fmt.Errorf("expected %s, or a time such as 2026-07-01T12:00:00Z", forms)
	}
	return cause
}
