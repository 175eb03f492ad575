package schema

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

const (
	// rootFile is the name that Confluent's registry gives to the file of a schema.
	rootFile = "default"
	// fullNameMaxBytes bounds the full name of a message, which is written once and is part of every field's name.
	fullNameMaxBytes = 1000
)

// protoFile is a Protobuf schema.
type protoFile struct {
	text         string                            // with names and options as they were written
	linked       *descriptorpb.FileDescriptorProto // with full names and interpreted options
	descriptor   protoreflect.FileDescriptor
	types        *dynamicpb.Types // of the file and all its imports, for Any and extensions
	isDescriptor bool             // it was given as a FileDescriptorProto
}

// protoLoader links a file and its imports.
type protoLoader struct {
	references map[string]string
	loaded     map[string]linker.File // nil while a file is being loaded
	files      protoregistry.Files
}

func parseProtobuf(text string, references []Reference) (*protoFile, error) {
	l := &protoLoader{references: map[string]string{}, loaded: map[string]linker.File{rootFile: nil}}
	for _, r := range references {
		l.references[r.Name] = r.Source.Text
	}
	return l.parse(rootFile, text)
}

func (l *protoLoader) imports(names []string) (linker.Files, error) {
	var files linker.Files
	for _, name := range names {
		file, isKnown := l.loaded[name]
		if !isKnown {
			l.loaded[name] = nil
			if err := l.load(name); err != nil {
				return nil, fmt.Errorf("import %.200q: %w", name, err)
			}
			file = l.loaded[name]
		}
		if file == nil {
			return nil, fmt.Errorf("import %.200q: the imports form a cycle", name)
		}
		files = append(files, file)
	}
	return files, nil
}

func (l *protoLoader) load(name string) error {
	if known := wellKnownFile(name); known != nil { // Clients may upload these too, and their copies are the same.
		return l.register(known)
	}
	text, ok := l.references[name]
	if !ok {
		if text, ok = builtinText(name); !ok {
			return errors.New("no reference has this name, and it is not built in")
		}
	}
	_, err := l.parse(name, text)
	return err
}

// register makes a file available to those that import it.
func (l *protoLoader) register(file protoreflect.FileDescriptor) error {
	imports, err := l.imports(protodesc.ToFileDescriptorProto(file).Dependency)
	if err != nil {
		return err
	}
	if l.loaded[file.Path()], err = linker.NewFile(file, imports); err != nil {
		return err
	}
	return l.files.RegisterFile(file)
}

func (l *protoLoader) parse(name, text string) (*protoFile, error) {
	serialized, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	isDescriptor := err == nil
	if isDescriptor {
		if text, err = l.textOfDescriptor(name, serialized); err != nil {
			return nil, err
		}
	}
	if err := checkProtoText([]byte(text)); err != nil {
		return nil, err
	}
	tree, err := parser.Parse(name, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	written, err := unlinked(tree)
	if err != nil {
		return nil, err
	}
	imports, err := l.imports(written.Dependency)
	if err != nil {
		return nil, err
	}
	f := &protoFile{text: printProto(written, false), isDescriptor: isDescriptor}
	if f.linked, err = link(tree, imports, false); err != nil {
		// Confluent's registry accepts undefined options, and many schemas have them.
		if f.linked, err = link(tree, imports, true); err != nil {
			return nil, err
		}
	}
	renameMapEntries(f.linked.MessageType)
	if f.descriptor, err = protodesc.NewFile(f.linked, &l.files); err != nil {
		return nil, err
	}
	if err := l.register(f.descriptor); err != nil {
		return nil, err
	}
	f.types = dynamicpb.NewTypes(&l.files)
	return f, nil
}

// textOfDescriptor prints a FileDescriptorProto, which Python, Go and .NET clients send in place of text.
func (l *protoLoader) textOfDescriptor(name string, serialized []byte) (string, error) {
	file, decoder := &descriptorpb.FileDescriptorProto{}, proto.UnmarshalOptions{RecursionLimit: DepthMax}
	if err := decoder.Unmarshal(serialized, file); err != nil {
		return "", fmt.Errorf("neither the text of a .proto file nor a FileDescriptorProto in base64: %w", err)
	}
	if err := checkFullNames(len(file.GetPackage()), file.MessageType, file.EnumType, file.Service); err != nil {
		return "", err
	}
	if _, err := l.imports(file.Dependency); err != nil {
		return "", err
	}
	file.Name = &name
	if edition := file.GetEdition(); file.GetSyntax() == "editions" && edition != descriptorpb.Edition_EDITION_2023 {
		return "", fmt.Errorf("edition: got %v, expected 2023", edition)
	}
	renameMapEntries(file.MessageType)
	descriptor, err := protodesc.NewFile(file, &l.files)
	if err != nil {
		return "", err
	}
	// Custom options can be read only now that the extensions which define them are known.
	var all protoregistry.Files
	err = all.RegisterFile(descriptor)
	l.files.RangeFiles(func(f protoreflect.FileDescriptor) bool {
		err = errors.Join(err, all.RegisterFile(f))
		return err == nil
	})
	decoder.Resolver = dynamicpb.NewTypes(&all)
	if err = errors.Join(err, decoder.Unmarshal(serialized, file)); err != nil {
		return "", err
	}
	detachOptions(file, func(*descriptorpb.UninterpretedOption) bool { return true }) // Nothing has checked these.
	text := printProto(file, false)
	if len(text) > TextMaxBytes {
		return "", fmt.Errorf("the schema has %d bytes as text, expected at most %d", len(text), TextMaxBytes)
	}
	return text, nil
}

// checkProtoText bounds the nesting and the length of words, before the parser's recursion meets them.
func checkProtoText(text []byte) error {
	depth, word := 0, 0
	for i := 0; i < len(text); i++ {
		c := text[i]
		word++
		if c <= ' ' || strings.IndexByte(`"'{}[]<>()=;:,/`, c) >= 0 {
			word = 0
		}
		switch {
		case word > fullNameMaxBytes:
			return fmt.Errorf("a name has more than %d bytes", fullNameMaxBytes)
		case c == '"' || c == '\'':
			i = endOfString(text, i)
		case bytes.HasPrefix(text[i:], []byte("//")):
			comment, _, _ := bytes.Cut(text[i:], []byte("\n"))
			i += len(comment)
		case bytes.HasPrefix(text[i:], []byte("/*")):
			comment, _, _ := bytes.Cut(text[i+2:], []byte("*/"))
			i += len(comment) + 3
		case c == '{' || c == '[' || c == '<':
			depth++
			if depth > DepthMax {
				return errDepth
			}
		case c == '}' || c == ']' || c == '>':
			depth = max(0, depth-1)
		}
	}
	return nil
}

func checkFullNames(
	prefix int, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto,
	services []*descriptorpb.ServiceDescriptorProto,
) error {
	longest := 0
	for _, e := range enums {
		longest = max(longest, len(e.GetName()))
	}
	for _, s := range services {
		longest = max(longest, len(s.GetName()))
	}
	if prefix+longest > fullNameMaxBytes {
		return fmt.Errorf("a full name has more than %d bytes", fullNameMaxBytes)
	}
	for _, m := range messages {
		if err := checkFullNames(prefix+1+len(m.GetName()), m.NestedType, m.EnumType, nil); err != nil {
			return err
		}
	}
	return nil
}

// unlinked returns a parsed file with its names and options as they were written.
func unlinked(tree *ast.FileNode) (*descriptorpb.FileDescriptorProto, error) {
	result, err := parser.ResultFromAST(tree, false, reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	file := result.FileDescriptorProto()
	if err := checkFullNames(len(file.GetPackage()), file.MessageType, file.EnumType, file.Service); err != nil {
		return nil, err
	}
	// Confluent's registry writes the entries of maps as messages, which protoc does not allow.
	forgiving := reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		if strings.Contains(err.Error(), "map_entry option should not be set") {
			return nil
		}
		return err
	}, nil)
	_, err = parser.ResultFromAST(tree, true, reporter.NewHandler(forgiving))
	if err != nil && !errors.Is(err, reporter.ErrInvalidSource) {
		return nil, err
	}
	moveImplicitLast(file.MessageType)
	renameMapEntries(file.MessageType) // This is the text that is stored, which earlier releases have to parse too.
	return file, nil
}

// moveImplicitLast puts the messages that maps and groups declare after the others. Message indexes then count as in
// Confluent's Java serializer, which sees only the messages that the text spells out.
func moveImplicitLast(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		groups := map[string]bool{}
		for _, field := range m.Field {
			if field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP {
				name := field.GetTypeName()
				groups[name[strings.LastIndexByte(name, '.')+1:]] = true
			}
		}
		var explicit, implicit []*descriptorpb.DescriptorProto
		for _, nested := range m.NestedType {
			if nested.GetOptions().GetMapEntry() || groups[nested.GetName()] {
				implicit = append(implicit, nested)
			} else {
				explicit = append(explicit, nested)
			}
		}
		m.NestedType = append(explicit, implicit...)
		moveImplicitLast(m.NestedType)
	}
}

// link resolves names and interprets options. If it is lenient, custom and unknown options stay as they were written.
func link(tree *ast.FileNode, imports linker.Files, isLenient bool) (*descriptorpb.FileDescriptorProto, error) {
	handler := reporter.NewHandler(nil)
	result, err := parser.ResultFromAST(tree, false, handler)
	if err != nil {
		return nil, err
	}
	file := result.FileDescriptorProto()
	moveImplicitLast(file.MessageType)
	if isLenient {
		defer detachOptions(file, func(o *descriptorpb.UninterpretedOption) bool {
			return slices.ContainsFunc(o.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension)
		})()
	}
	linked, err := linker.Link(result, imports, nil, handler)
	if err != nil {
		return nil, err
	}
	if isLenient {
		_, err = options.InterpretOptionsLenient(linked)
	} else {
		_, err = options.InterpretOptions(linked, handler)
	}
	return file, err
}

// The identity has full names and sorted options, because a descriptor keeps nothing else of their spelling.
func (f *protoFile) texts() (stored, identity string) { return f.text, printProto(f.linked, true) }

// Java's serializer sends text, and with normalize leaves the entries of maps out of its message indexes. Clients that
// send a descriptor always count the entries, so their entries keep their positions.
func (f *protoFile) normalized() string {
	if f.isDescriptor {
		return printProto(sortedProto(f.linked), true)
	}
	return f.asSent(true)
}

func (f *protoFile) asSent(normalize bool) string {
	if !normalize {
		return printProto(f.linked, true)
	}
	sorted := sortedProto(f.linked)
	moveImplicitLast(sorted.MessageType)
	return printProto(sorted, true)
}

func (f *protoFile) formatted(name string) (string, bool) {
	if name != "serialized" {
		return "", false
	}
	file := proto.CloneOf(f.linked)
	detachOptions(file, func(*descriptorpb.UninterpretedOption) bool { return true }) // A client could not load these.
	serialized, err := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(file)
	return base64.StdEncoding.EncodeToString(serialized), err == nil
}
