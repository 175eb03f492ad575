package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

// showWanted is capacity plan without a rate: the controller's number for the present load.
func (c *call) showWanted() error {
	var given []string
	c.command.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			given = append(given, "--"+f.Name)
		}
	})
	if len(given) > 0 {
		flags := strings.Join(given, ", ")
		return c.misuse(flags+": got no load to plan for, expected --rate or --records as well",
			"add one, such as --rate 20MB, or leave out "+flags+" to see the brokers that the present load needs")
	}
	wanted, err := c.ops().AwaitWanted(c.context)
	if err != nil {
		return err
	}
	return c.printAs(
		func(w io.Writer) { printWanted(w, wanted) },
		func() ([]byte, error) {
			raw, err := resultJSON(wanted)
			return fmt.Appendf(nil, `{"wanted":%s}`, raw), err
		})
}

func printWanted(w io.Writer, wanted *adminv1.BrokersWanted) {
	words := ops.WantedOf(wanted)
	var f fields
	f.add("Brokers wanted", number(wanted.GetBrokers()))
	f.add("Brokers present", number(wanted.GetPresent()))
	f.add("Reason", wanted.GetReason())
	f.add("Lead time", words.LeadTime)
	f.add("Change", cmp.Or(words.Change, "none"))
	f.print(w)
	_, _ = fmt.Fprintf(w, "\n%s.\n", capital(words.Why))
}

// balanceWithWanted is the result of brokers balance. Scripts read the fields of the balance at the top level, so the
// number stands beside them.
type balanceWithWanted struct {
	*adminv1.Balance
	wanted *adminv1.BrokersWanted
}

// MarshalJSON implements json.Marshaler. An absent number is null.
func (b balanceWithWanted) MarshalJSON() ([]byte, error) {
	balance, balanceErr := resultJSON(cmp.Or(b.Balance, &adminv1.Balance{}))
	wanted := []byte("null")
	var wantedErr error
	if b.wanted != nil {
		wanted, wantedErr = resultJSON(b.wanted)
	}
	open := bytes.TrimSuffix(balance, []byte("}"))
	return fmt.Appendf(open, `,"wanted":%s}`, wanted), errors.Join(balanceErr, wantedErr)
}
