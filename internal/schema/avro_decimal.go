package schema

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

// avroDecimal is an unscaled integer in two's complement, with the most significant byte first.
type avroDecimal struct {
	precision, scale int
	size             int // of a fixed; 0 for bytes
}

func decimalOf(t *avroType) avroLogical {
	d := avroDecimal{precision: wholeProperty(t, "precision"), size: t.size}
	if _, ok := t.properties.lookup("scale"); ok {
		d.scale = wholeProperty(t, "scale")
	}
	if d.precision < 1 || d.scale < 0 || d.scale > d.precision ||
		t.kind == avroFixed && float64(d.precision) > math.Log10(2)*float64(8*d.size-1) {
		return nil
	}
	return d
}

// digitsMax bounds the digits and the scale of a decimal that is converted, since the work is quadratic in them.
const digitsMax = numberMaxBytes

func (d avroDecimal) format(base any) (string, bool) {
	b, _ := avroBytesOf(base) // They were printed as bytes.
	return formatDecimal(b, d.precision, d.scale)
}

func formatDecimal(b []byte, precision, scale int) (string, bool) {
	if len(b) == 0 || len(b) > digitsMax/3 || scale > digitsMax/2 || scale < -digitsMax/2 {
		return "", false
	}
	n, sign := new(big.Int).SetBytes(b), ""
	if b[0] >= 0x80 {
		n, sign = n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))), n), "-"
	}
	digits := n.String()
	switch {
	case len(digits) > precision:
		return "", false
	case scale < 0:
		return fmt.Sprintf("%s%sE+%d", sign, digits, -scale), true
	case scale == 0:
		return sign + digits, true
	}
	digits = strings.Repeat("0", max(0, scale+1-len(digits))) + digits
	return sign + digits[:len(digits)-scale] + "." + digits[len(digits)-scale:], true
}

var decimalPattern = regexp.MustCompile(`^([+-]?[0-9]*)(?:\.([0-9]*))?(?:[eE]([+-]?[0-9]{1,3}))?$`)

// parseDecimal reads a JSON number, or the same in a string.
func parseDecimal(value any) (unscaled *big.Int, scale int, _ error) {
	text, _ := value.(string)
	if number, ok := value.(json.Number); ok {
		text = string(number)
	}
	if parts := decimalPattern.FindStringSubmatch(text); parts != nil && len(text) <= digitsMax {
		exponent, _ := strconv.Atoi(parts[3]) // None is 0.
		if unscaled, ok := new(big.Int).SetString(parts[1]+parts[2], 10); ok {
			return unscaled, len(parts[2]) - exponent, nil
		}
	}
	return nil, 0, fmt.Errorf(`got %s, expected a decimal such as "12.50"`, excerpt(value))
}

func (d avroDecimal) parse(value any) (any, error) {
	if text, _ := value.(string); isRaw(text) {
		if _, ok := d.format(text); ok {
			return text, nil
		}
	}
	n, scale, err := parseDecimal(value)
	if err != nil {
		return nil, err
	}
	if d.scale > digitsMax || d.size > digitsMax {
		return nil, fmt.Errorf("the decimal has a scale or a size above %d", digitsMax)
	}
	power := func(exponent int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(exponent)), nil) }
	n, lost := n.QuoRem(n.Mul(n, power(max(0, d.scale-scale))), power(max(0, scale-d.scale)), new(big.Int))
	if lost.Sign() != 0 || len(new(big.Int).Abs(n).String()) > d.precision {
		return nil, fmt.Errorf("got %s, expected a decimal with at most %d digits before the point and %d after it",
			excerpt(value), d.precision-d.scale, d.scale)
	}
	return latin1(twosComplement(n, d.size)), nil
}

// twosComplement returns n in as few bytes as it needs, but in at least size bytes.
func twosComplement(n *big.Int, size int) []byte {
	if n.Sign() >= 0 {
		return n.FillBytes(make([]byte, max(size, n.BitLen()/8+1)))
	}
	b := twosComplement(new(big.Int).Not(n), size)
	for i := range b {
		b[i] = ^b[i]
	}
	return b
}

// avroBigDecimal carries its scale: its bytes are the unscaled integer as Avro's bytes, and the scale as an int.
type avroBigDecimal struct{}

func (avroBigDecimal) format(base any) (string, bool) {
	b, _ := avroBytesOf(base) // What is no bytes is no decimal.
	r := avroReader{rest: b}
	unscaled, short := r.sized()
	scale, err := r.long()
	if short != nil || err != nil || len(r.rest) > 0 {
		return "", false
	}
	return formatDecimal(unscaled, digitsMax, int(scale))
}

func (d avroBigDecimal) parse(value any) (any, error) {
	n, scale, err := parseDecimal(value)
	if err != nil {
		if text, _ := value.(string); isRaw(text) {
			if _, ok := d.format(text); ok {
				return text, nil
			}
		}
		return nil, err
	}
	unscaled := twosComplement(n, 0)
	b := append(binary.AppendVarint(nil, int64(len(unscaled))), unscaled...)
	return latin1(binary.AppendVarint(b, int64(scale))), nil
}
