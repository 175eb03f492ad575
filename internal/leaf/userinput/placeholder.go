package userinput

import (
	"errors"
	"regexp"
	"strings"
)

// placeholder matches how shells, editors, CI systems, templates and secret stores name a secret that they are to put
// in. The forms that a random password could have by chance count only as the whole text.
var placeholder = regexp.MustCompile(strings.Join([]string{
	`\$\{[A-Za-z_][\w.:/=?@ -]*\}`,      // ${NAME}, ${env:NAME}, ${NAME:-default}
	`\{\{-?\s*[\w.$][^{}]*\}\}`,         // {{ name }}, ${{ secrets.NAME }}
	`\{(env|file):[^{}]+\}`,             // {env:NAME}
	`^\$(\(.+\)|\{.+\}|\[.+\])$`,        // $(cat file), $(NAME)
	"^`.+`$",                            // `cat file`
	`^\$([A-Z]+|\w*_\w*|(?i:env):\w+)$`, // $NAME, $env:NAME
	`^(%\w+%|#\{\w+\}#?|<[\w .-]+>)$`,   // %NAME%, #{NAME}#, <your token>
	`^(op|vault|ref\+\w+)://`,
}, "|"))

// ErrPlaceholder is the error of CheckSecret. It does not quote the text, which may be a secret after all.
var ErrPlaceholder = errors.New("got a placeholder that was never expanded, such as ${NAME}, expected the secret itself")

// CheckSecret refuses a token or a new password that is only the name of one. Whoever can read the configuration that
// it came from would know it.
func CheckSecret(text string) error {
	if placeholder.MatchString(strings.Trim(text, `"' `)) {
		return ErrPlaceholder
	}
	return nil
}
