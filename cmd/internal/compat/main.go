// Compat type-checks the repository for other systems. It reads the sources of all dependencies instead of compiling
// them, which takes a tenth of the time. It is a module of its own, which also pins the apidiff that api.sh runs.
//
//	compat DIRECTORY GOOS/GOARCH...
package main

import (
	"fmt"
	"log"
	"os"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: compat DIRECTORY GOOS/GOARCH...")
	}
	for _, target := range os.Args[2:] {
		if err := check(os.Args[1], target); err != nil {
			log.Fatalf("%s: %v", target, err)
		}
	}
}

// check type-checks every package of the module in dir. Tests start brokers, so they are left out for Windows.
func check(dir, target string) error {
	system, architecture, _ := strings.Cut(target, "/")
	loaded, err := packages.Load(&packages.Config{
		Mode:  packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedSyntax,
		Dir:   dir,
		Env:   append(os.Environ(), "GOOS="+system, "GOARCH="+architecture, "CGO_ENABLED=0"),
		Tests: system != "windows",
	}, "./...")
	if err != nil {
		return err
	}
	if n := packages.PrintErrors(loaded); n > 0 || len(loaded) == 0 {
		return fmt.Errorf("%d errors in %d packages", n, len(loaded))
	}
	log.Printf("%s: %d packages type-check", target, len(loaded))
	return nil
}
