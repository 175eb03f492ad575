package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

func (a *app) loginCommand() *cobra.Command {
	passwordFile := ""
	valid := 30 * 24 * time.Hour
	c := &cobra.Command{
		Use: "login NAME", Short: "Authenticate as a user, and store the token",
		Long: `Authenticate as a user, and store the token.

The password is asked for, or read from --password-file or the standard input. It is not
stored: the context in use keeps a token, which expires. ister produce, consume and mcp
use it too. A login at addresses that --admin-addr or the environment names counts for
later commands that name them too.`,
		Example: "  ister admin login anna",
		Args:    oneArgument("NAME", "anna"),
	}
	c.Flags().StringVar(&passwordFile, "password-file", "", "file with the password")
	c.Flags().DurationVar(&valid, "valid", valid, "how long the token is valid")
	c.RunE = a.run(func(c *call) error {
		c.args[0] = names.User(c.args[0])
		password, asSaved, err := c.readPassword(passwordFile)
		if err != nil {
			return err
		}
		r, err := c.createLoginToken(password, valid)
		if asSaved != password && client.IsReason(err, "LOGIN_FAILED") {
			// Earlier releases took the bytes of the file for the password, with its byte order mark.
			if again, againErr := c.createLoginToken(asSaved, valid); againErr == nil {
				r, err = again, nil
				_, _ = fmt.Fprintf(c.stderr, passwordHasMark, c.args[0])
			}
		}
		if err != nil {
			return err
		}
		name, err := c.keep(func(one *client.Context) {
			one.User, one.Token, one.ByAddress = c.args[0], r.GetToken(), one.ByAddress || c.as.Name == ""
		})
		if err != nil {
			return err
		}
		if os.Getenv(client.TokenVariable) != "" {
			_, _ = fmt.Fprintf(c.stderr, "Warning: commands use $%s and not this login, until you unset it.\n", client.TokenVariable)
		}
		fmt.Fprintf(c.stdout, "Logged in as %s until %s, in context %s.\n", c.args[0], moment(r.GetInfo().GetExpiresAt()), name)
		return nil
	})
	return c
}

const passwordHasMark = "Warning: the stored password includes the byte order mark of its file, so it cannot be typed. " +
	"To store it without: ister admin users alter %s --password-file FILE\n"

// createLoginToken logs in with a password as the user that the command names.
func (c *call) createLoginToken(password string, valid time.Duration) (*adminv1.CreateTokenResponse, error) {
	options := c.options
	options.User, options.Password, options.Token = c.args[0], password, ""
	as, err := client.New(options)
	if err != nil {
		return nil, err
	}
	defer as.Close()
	host, _ := os.Hostname()
	return ops.CreateToken.Call(c.context, as, ops.NewToken{Valid: valid, Note: "login on " + host})
}

func (a *app) logoutCommand() *cobra.Command {
	return &cobra.Command{
		Use: "logout", Short: "Log out, and delete the stored token", Args: noArguments,
		RunE: a.run(func(c *call) error {
			if c.as.Token == "" {
				return c.misuse("nobody is logged in", "see `ister admin context list`")
			}
			var revoked error
			if userinput.IsJWT(c.as.Token) {
				_, _ = fmt.Fprintln(c.stderr, "Warning: the token is an OIDC issuer's, and stays valid until it expires.")
			} else {
				id, _, _ := strings.Cut(strings.TrimPrefix(c.as.Token, "ister-admin-"), "-")
				_, revoked = ops.RevokeToken.Call(c.context, c.Client, ops.TokenID{ID: id})
			}
			name, err := c.keep(func(one *client.Context) { one.User, one.Token = "", "" })
			if err != nil {
				return err
			}
			if revoked != nil && !client.IsReason(revoked, "TOKEN_EXPIRED") && !client.IsReason(revoked, "LOGIN_FAILED") {
				return fmt.Errorf("the token is deleted here, and still valid: %w", revoked)
			}
			fmt.Fprintf(c.stdout, "Logged out of context %s.\n", name)
			return nil
		}),
	}
}

// keep changes the context that the command ran in. One that has no name yet gets one.
func (c *call) keep(change func(*client.Context)) (string, error) {
	file, err := client.ContextsFile()
	if err != nil {
		return "", err
	}
	all, err := client.ReadContexts(file)
	if err != nil {
		return "", err
	}
	one := c.as
	if stored := all.Find(one.Name); stored != nil && stored.ByAddress && !c.command.Flags().Changed("context") {
		one.Endpoints = stored.Endpoints // The command may have named only some of them.
		if os.Getenv(client.ContextVariable) == "" {
			all.Current = one.Name
		}
	}
	if one.Name == "" {
		one.Name = "default"
		if old := all.Find(one.Name); old != nil && strings.Join(old.Endpoints, ",") != strings.Join(one.Endpoints, ",") {
			one.Name = strings.TrimPrefix(strings.TrimPrefix(one.Endpoints[0], "https://"), "http://")
		}
		all.Current = one.Name
	}
	for _, file := range []*string{&one.CAFile, &one.CertificateFile} { // Later commands may run in another directory.
		if *file != "" {
			if *file, err = filepath.Abs(*file); err != nil {
				return "", err
			}
		}
	}
	change(&one)
	all.Put(one)
	return one.Name, all.Write(file)
}

// password reads a new password, if a file is named: from it, or with "-" from the terminal or the standard input.
func (c *call) password(file string, into *string) (err error) {
	if file == "" {
		return nil
	}
	if *into, _, err = c.readPassword(file); err != nil {
		return err
	}
	if !utf8.ValidString(*into) {
		return c.wrong("--password-file", "text in another encoding", "UTF-8 or UTF-16")
	}
	if err := userinput.CheckSecret(*into); err != nil {
		return c.misuse("--password-file: "+err.Error(), "check what writes the file, or choose another password")
	}
	return nil
}

// readPassword returns the first line of the input as text, and its bytes as they were saved. Spaces count.
func (c *call) readPassword(file string) (password, asSaved string, err error) {
	input := c.command.InOrStdin()
	if file != "" && file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", "", c.wrong("--password-file", err.Error(), "a file with the password")
		}
		defer func() { _ = f.Close() }()
		input = f
	}
	if f, ok := input.(interface{ Fd() uintptr }); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprint(c.stderr, "Password: ")
		typed, err := term.ReadPassword(int(f.Fd()))
		fmt.Fprintln(c.stderr)
		return string(typed), string(typed), err
	}
	var raw strings.Builder
	password, err = userinput.FirstLine(io.TeeReader(input, &raw))
	if errors.Is(err, userinput.ErrContent) {
		return "", "", c.misuse("read the password: "+err.Error(), "give a text file whose first line is the password")
	}
	if err != nil {
		return "", "", fmt.Errorf("read the password: %w", err)
	}
	if password == "" {
		return "", "", c.wrong("password", "none", "one on the standard input, or in --password-file")
	}
	if password != strings.TrimSpace(password) {
		_, _ = fmt.Fprintln(c.stderr, "Warning: the password begins or ends with white space, which is part of it.")
	}
	asSaved, _, _ = strings.Cut(raw.String(), "\n")
	return password, strings.TrimRight(asSaved, "\r"), nil
}
