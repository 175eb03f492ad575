package command

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/internal/flagname"
	"github.com/ister-mq/ister/internal/text"
)

// singleValue is a flag that takes one value. It keeps all that it was given, of which pflag would use the last.
type singleValue struct {
	pflag.Value
	name  string
	given []string // without repeats
}

// Set implements pflag.Value.
func (v *singleValue) Set(value string) error {
	err := v.Value.Set(value)
	if err == nil && !slices.Contains(v.given, v.String()) {
		v.given = append(v.given, v.String())
	}
	return err
}

// watchSingles makes a singleValue of every flag that is no list.
func watchSingles(flags *pflag.FlagSet) (singles []*singleValue) {
	flags.VisitAll(func(f *pflag.Flag) {
		if _, isList := f.Value.(pflag.SliceValue); !isList {
			single := &singleValue{Value: f.Value, name: f.Name}
			f.Value, singles = single, append(singles, single)
		}
	})
	return singles
}

// refuseRepeated rejects a flag that was given two different values.
func refuseRepeated(singles []*singleValue) error {
	for _, v := range singles {
		if len(v.given) > 1 {
			err := fmt.Errorf("--%s is given twice, as %s and as %s", v.name, text.Show(v.given[0]), text.Show(v.given[1]))
			return &usageError{err, "it takes one value"}
		}
	}
	return nil
}

// isSet reports a flag that asks for something other than its default.
func isSet(flags *pflag.FlagSet, name string) bool {
	f := flags.Lookup(name)
	return f.Changed && f.Value.String() != f.DefValue
}

// switchesOff are the flags that only leave something out. They hold also where there is nothing to leave out.
var switchesOff = []string{"no-shrink", "no-color", "quiet"}

// exclusions has, for a flag, those that would have no effect beside it.
var exclusions = []struct {
	flag, why string
	others    []string
}{
	{"print-scenario", "nothing runs", []string{"detach", "format", "progress", "replay"}},
	{"detach", "nothing is shown", []string{"progress"}},
	{"replay", "the file has the faults", []string{"faults", "explore", "budget"}},
	{"replay", "its rate is printed at the end", []string{"detach"}},
}

// refuseIdle rejects a flag that would have no effect beside the others.
func (t *appTest) refuseIdle(flags *pflag.FlagSet, command []string) error {
	if t.list {
		return refuseBesideList(flags, command)
	}
	for _, x := range exclusions {
		for _, other := range x.others {
			if isSet(flags, x.flag) && isSet(flags, other) {
				return &usageError{fmt.Errorf("--%s does not go with --%s", other, x.flag), x.why}
			}
		}
	}
	a := t.flags.attach
	attached := len(a.admin)+len(a.bootstrap) > 0
	switch {
	case flags.Changed("times") && !flags.Changed("replay"):
		return &usageError{errors.New("--times is for a replay"), "give --replay FILE too"}
	case t.explore && slices.Contains(t.faults, "none"):
		return &usageError{errors.New("--explore does not go with --faults none"), "it injects faults"}
	case attached && flags.Changed("brokers"):
		return &usageError{fmt.Errorf("--brokers does not go with %s", a.given()), "that cluster has its brokers"}
	case attached && isSet(flags, "ister-bin") && a.command == "":
		return &usageError{fmt.Errorf("--ister-bin does not go with %s", a.given()), "no broker is started"}
	case !attached && a.command != "":
		return &usageError{errors.New("--broker-command is for an attached cluster"), "give --admin-addr too"}
	case !attached && isSet(flags, "use-existing-topics"):
		return &usageError{errors.New("--use-existing-topics is for an attached cluster"),
			"a cluster that is started has no topics; give --" + flagname.Kafka + " too"}
	}
	return refuseUnusedKeys(flags)
}

func refuseBesideList(flags *pflag.FlagSet, command []string) (err error) {
	if len(command) > 0 {
		err = &usageError{errors.New("a program does not go with --list-faults"), "the list is the same for all"}
	}
	flags.Visit(func(f *pflag.Flag) {
		if f.Name != "list-faults" && f.Name != "format" && !slices.Contains(switchesOff, f.Name) {
			err = &usageError{fmt.Errorf("--%s does not go with --list-faults", f.Name), "it only lists"}
		}
	})
	return err
}

var keyPlaceholder = regexp.MustCompile(`\{\{\s*key\s*\}\}`)

// refuseUnusedKeys rejects a number of generated keys where no input has one, as its record key or in its value.
func refuseUnusedKeys(flags *pflag.FlagSet) error {
	value := func(name string) string { return flags.Lookup(name).Value.String() }
	isOwnKey := value("key") != "" || value("id") == "key"
	isOwnValue := value("sample") != "" || value("template") != "" && !keyPlaceholder.MatchString(value("template"))
	if isSet(flags, "keys") && isOwnKey && isOwnValue {
		return &usageError{errors.New("--keys has no effect"), "the inputs have their own keys, by --key or --id key"}
	}
	return nil
}
