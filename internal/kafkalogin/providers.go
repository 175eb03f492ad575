package kafkalogin

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

const providerPackage = "org.apache.kafka.common.config.provider."

// provider looks up the value of ${NAME:PATH:KEY}.
type provider func(path, key string) (value string, isFound bool, err error)

// providers are the config providers that come with Kafka.
var providers = map[string]provider{
	"EnvVarConfigProvider": func(_, key string) (string, bool, error) {
		value, isFound := os.LookupEnv(key)
		return value, isFound, nil
	},
	"FileConfigProvider": func(path, key string) (string, bool, error) {
		text, err := userinput.ReadFile(path, userinput.FileBytesMax)
		if err != nil {
			return "", false, err
		}
		file, err := parseJava(text)
		value, isFound := file.values[key]
		return value, isFound, err
	},
	"DirectoryConfigProvider": func(path, key string) (string, bool, error) {
		if key != filepath.Base(key) {
			return "", false, nil
		}
		text, err := userinput.ReadFile(filepath.Join(path, key), userinput.FileBytesMax)
		return string(text), true, err
	},
}

var variable = regexp.MustCompile(`\$\{([^}:]*):(?:([^}]*?):)?([^}]*)\}`)

// expand replaces the variables of the providers that config.providers names. Other text that looks like a variable
// stays unchanged.
func (p properties) expand() error {
	named := map[string]provider{}
	for _, name := range splitList(p.get("config.providers")) {
		property := "config.providers." + name + ".class"
		class, isKafkas := strings.CutPrefix(p.get(property), providerPackage)
		if named[name] = providers[class]; !isKafkas || named[name] == nil {
			classes := strings.Join(slices.Sorted(maps.Keys(providers)), ", ")
			return wrong(property, p.get(property), "one of "+classes+" in "+strings.TrimSuffix(providerPackage, "."))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.values)) {
		var failure error
		expanded := variable.ReplaceAllStringFunc(p.values[name], func(match string) string {
			parts := variable.FindStringSubmatch(match)
			lookUp := named[parts[1]]
			if lookUp == nil {
				return match
			}
			value, isFound, err := lookUp(parts[2], parts[3])
			if err != nil {
				failure = fmt.Errorf("%s: %w", name, err)
			} else if !isFound {
				failure = fmt.Errorf("%s: the provider %s has no %s", name, parts[1], parts[3])
			}
			return value
		})
		if failure != nil {
			return failure
		}
		p.values[name] = strings.TrimSpace(expanded)
	}
	return nil
}
