package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

const amazonEndpoint = "s3.amazonaws.com"

// s3Location is s3://BUCKET/PREFIX?endpoint=HOST:PORT&region=REGION&plain=true&anonymous=true, completed by the AWS
// variables and the profile.
type s3Location struct {
	bucket string
	prefix string // empty, or ends in a slash
	host   string
	region string // empty: the bucket is asked
	// isPlain turns TLS off, and isAnonymous the signing of requests.
	isPlain, isAnonymous bool
	// isDualStack chooses those of Amazon's host names that also have IPv6 addresses.
	isDualStack bool
	encryption  encrypt.ServerSide // nil: the bucket's default
}

func parseS3Location(place string, p profile) (s3Location, error) {
	u, err := url.Parse(place)
	switch {
	case err != nil && !strings.Contains(place, "@"):
		return s3Location{}, err
	case err != nil || u.User != nil || u.Port() != "":
		// The text is not repeated, since it may hold a secret.
		return s3Location{}, errors.New("got a user or a port before the path, expected the name of a bucket; " +
			"give a service as ?endpoint=HOST:PORT, and keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case s3utils.CheckValidBucketName(u.Host) != nil:
		return s3Location{}, fmt.Errorf("got the bucket %q, expected s3://BUCKET/PREFIX", u.Host)
	case u.Fragment != "" || strings.Contains(u.Path, "&") && strings.Contains(u.Path, "="):
		return s3Location{}, errors.New("got # or &NAME= in the prefix, expected options after a ?")
	}
	options, err := parseS3Options(u.RawQuery)
	if err != nil {
		return s3Location{}, err
	}
	l := s3Location{bucket: u.Host, region: options.Get("region")}
	if prefix := strings.Trim(u.Path, "/"); prefix != "" {
		l.prefix = prefix + "/"
	}
	for name, to := range map[string]*bool{"plain": &l.isPlain, "anonymous": &l.isAnonymous} {
		*to, _ = userinput.Bool(options.Get(name)) // It is valid, or left out.
	}
	source, endpoint := "endpoint", options.Get("endpoint")
	if endpoint == "" {
		// If an endpoint is configured, the configured region is meant for that endpoint. Otherwise the region is just
		// the machine's, and the bucket may be elsewhere.
		if source, endpoint = configuredEndpoint("S3", p); endpoint != "" {
			l.region = cmp.Or(l.region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), p.keys["region"])
		}
	}
	if err := l.setEndpoint(cmp.Or(endpoint, amazonEndpoint), options.Has("plain")); err != nil {
		return s3Location{}, fmt.Errorf("%s: %w", source, err)
	}
	l.isDualStack = usesDualStack(l.host, p)
	l.encryption, err = parseEncryption(options)
	return l, err
}

// usesDualStack keeps the kind of a host that was named, since a VPC endpoint's private DNS may cover only that name.
func usesDualStack(host string, p profile) bool {
	if host != amazonEndpoint {
		return strings.Contains(host, ".dualstack.")
	}
	return !strings.EqualFold(cmp.Or(os.Getenv("AWS_USE_DUALSTACK_ENDPOINT"), p.keys["use_dualstack_endpoint"]), "false")
}

// parseEncryption reads the options that are named after the flags of `aws s3 cp`.
func parseEncryption(options url.Values) (encrypt.ServerSide, error) {
	switch kind, key := options.Get("sse"), options.Get("sse-kms-key-id"); {
	case options.Has("sse-kms-key-id") && (key == "" || kind != "aws:kms"):
		return nil, fmt.Errorf("got sse-kms-key-id=%q and sse=%q, expected a key and sse=aws:kms", key, kind)
	case kind == "aws:kms":
		return encrypt.NewSSEKMS(key, nil)
	case kind == "AES256":
		return encrypt.NewSSE(), nil
	case options.Has("sse"):
		return nil, fmt.Errorf("got sse=%q, expected AES256 or aws:kms", kind)
	}
	return nil, nil
}

func parseS3Options(query string) (url.Values, error) {
	options, err := url.ParseQuery(query)
	if err != nil {
		return nil, fmt.Errorf("got options that cannot be read, expected ?NAME=VALUE&NAME=VALUE: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		value := options.Get(name)
		_, notBool := userinput.Bool(value)
		switch isBool := name == "plain" || name == "anonymous"; {
		case !isBool && !slices.Contains([]string{"endpoint", "region", "sse", "sse-kms-key-id"}, name):
			return nil, fmt.Errorf("got the option %q, expected endpoint, region, plain, anonymous, sse or sse-kms-key-id", name)
		case len(options[name]) > 1:
			return nil, fmt.Errorf("got the option %s %d times, expected it once", name, len(options[name]))
		case isBool && notBool != nil:
			return nil, fmt.Errorf("got %s=%q, expected true or false", name, value)
		case name == "endpoint" && value == "":
			// An empty endpoint comes from an unset shell variable, and must not send the records to Amazon.
			return nil, errors.New("got an empty endpoint, expected HOST:PORT")
		case strings.Contains(value, "?"):
			return nil, fmt.Errorf("got %s=%q, expected & between two options", name, value)
		}
	}
	return options, nil
}

// setEndpoint takes HOST:PORT or a URL, whose scheme says whether TLS is spoken.
func (l *s3Location) setEndpoint(endpoint string, isPlainGiven bool) error {
	text, hasScheme := strings.TrimSpace(endpoint), strings.Contains(endpoint, "://")
	if !hasScheme {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	switch {
	case strings.Contains(text, "@"):
		return errors.New("got a user, expected HOST:PORT; give keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" ||
		strings.Trim(u.Path, "/") != "" || u.RawQuery != "":
		return fmt.Errorf("got %q, expected HOST:PORT, or an http or https URL without a path", endpoint)
	case hasScheme && isPlainGiven && l.isPlain != (u.Scheme == "http"):
		return fmt.Errorf("got %q and plain=%t, expected them to agree", endpoint, l.isPlain)
	}
	l.host, l.isPlain = u.Host, l.isPlain || u.Scheme == "http"
	return nil
}

// configuredEndpoint is the URL that the AWS tools would use for a service, and where it was found.
func configuredEndpoint(service string, p profile) (source, endpoint string) {
	if isSet("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS") {
		return "", ""
	}
	for _, name := range []string{"AWS_ENDPOINT_URL_" + service, "AWS_ENDPOINT_URL"} {
		if value := os.Getenv(name); value != "" {
			return name, value
		}
	}
	return "endpoint_url of the AWS profile " + p.name, p.keys["endpoint_url"]
}

func isSet(variable string) bool { return strings.EqualFold(os.Getenv(variable), "true") }
