package postgres

import "os/exec"

// owner is the user that the server runs as: always the runner's own.
type owner struct{}

func findOwner() (owner, error) { return owner{}, nil }

func (owner) gets(string) error { return nil }

func (owner) runs(*exec.Cmd) {}
