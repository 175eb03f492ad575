//go:build !unix

package brokercmd

func keepFilesPrivate() {}
