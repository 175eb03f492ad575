package controlplane

import (
	"errors"
	"fmt"
	"path"

	"github.com/ister-mq/ister/broker/internal/vfs"
)

// MendIdentity writes the identity file again if it is lost or damaged.
func (p *Plane) MendIdentity() error {
	s := p.store
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	name := path.Join(s.dir, identityName)
	b, loss := vfs.ReadFile(s.fs, name, identitySizeMax)
	if loss != nil && !vfs.IsNotExist(loss) {
		return nil // A want of file descriptors, for one, says nothing of the file.
	}
	var found identity
	if loss == nil {
		found, loss = decodeIdentity(b)
	}
	switch {
	case loss == nil && found.Incarnation == s.get().Incarnation:
		return nil
	case loss == nil:
		return fmt.Errorf("%s is that of another broker", name)
	}
	b, err := encodeIdentity(s.get())
	if err == nil {
		err = errors.Join(s.fs.MkdirAll(s.dir), vfs.WriteFile(s.fs, name, b, true), syncAncestors(s.fs, s.dir))
	}
	if err != nil {
		return fmt.Errorf("%s is lost or damaged, and cannot be written again: %w", name, err)
	}
	p.log.Warn("identity file was written again", "reason", loss.Error())
	return nil
}

// MendQuorum writes raft's files again if they are lost or damaged. It is called from one goroutine.
func (p *Plane) MendQuorum() {
	if q := p.quorum.Load(); q != nil {
		q.Mend()
	}
}

// QuorumDamage is why a start would not find the metadata that this node holds; nil if it would.
func (p *Plane) QuorumDamage() error {
	if q := p.quorum.Load(); q != nil && p.ended.Load() == nil {
		return q.Damage()
	}
	return nil
}

// lostMetadata ends the start of a node whose raft state is lost or damaged.
func lostMetadata(dir string, cause error) *Error {
	return &Error{
		Code: CodeDataDirDamaged, ExitStatus: ExitWrongIdentity, Err: cause,
		Message: fmt.Sprintf("data directory %s has lost the cluster's metadata (%s); the node could make others "+
			"forget it too: %v", dir, raftDirName, cause),
		Advice: adviceReplace + ". If most voters are in this state, do not restart the others, and begin with " +
			"`ister admin cluster recover --unsafe --dry-run`; if all brokers are, only a volume snapshot or a backup helps",
	}
}

// unopenedMetadata ends a node whose raft state is not known to be damaged. So an init system may start it again.
func unopenedMetadata(dir string, cause error) *Error {
	return &Error{
		Code: CodeDataDirUnwritable, Err: cause,
		Message: fmt.Sprintf("the metadata log in data directory %s cannot be opened: %v", dir, cause),
		Advice:  "remove that cause, and start the broker again; if the disk is lost, replace the broker",
	}
}

// DamagedCertificates ends the start of a node whose keyring is damaged.
func DamagedCertificates(cause error) *Error {
	return &Error{
		Code: CodeDataDirDamaged, ExitStatus: ExitWrongIdentity, Err: cause, Message: cause.Error(),
		Advice: "copy tls/mode, tls/ca.crt or tls/ca.pem from another voter, which has the same; " +
			"if it is tls/node.pem, " + adviceReplace,
	}
}
