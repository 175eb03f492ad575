package group

import (
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/record"
)

// The groups' log also records which MQTT clients have a session. A publisher's session holds no data. But a client
// that is told that it has no session discards its unacknowledged messages, so every broker has to know of the session.

const (
	// sessionKeyVersion is the key version of session records. Like sharedKeyVersion, it is not one of Kafka's.
	sessionKeyVersion int16 = 1002
	// sessionsMax bounds the sessions of one State. Sessions do not count towards the limits of groups.
	sessionsMax = 50_000
)

// SessionChange is what a connection of an MQTT client does to the client's session.
type SessionChange struct {
	Client     ID     `json:"client"`     // stands for the principal and the client id
	Connection string `json:"connection"` // unique
	// Stamp orders the connections of a client, since a clean start does not wait for the end of the earlier session.
	Stamp int64 `json:"stamp"`
	// IsConnect gives the session to this connection. Without it, a session that belongs to another connection is left
	// unchanged.
	IsConnect bool `json:"is_connect"`
	// Lifetime is how long the session lasts from now on; 0 ends it.
	Lifetime time.Duration `json:"lifetime"`
}

// SessionResult is the answer to a SessionChange.
type SessionResult struct {
	WasPresent bool `json:"was_present"` // the client had a session before this connection
	IsStored   bool `json:"is_stored"`   // it has one now
}

type mqttSession struct {
	connection string
	until      time.Time
	// isNew says that the connection found no session. It is not in the log, and is used to answer a retried change in
	// the same way.
	isNew bool
	stamp int64 // of the connection; not in the log either
}

// ChangeSession begins, prolongs or ends a session. No session begins when the State is full.
func (s *State) ChangeSession(now time.Time, c SessionChange) (SessionResult, Output) {
	was, exists := s.sessions[c.Client]
	isLive, isOwn := exists && now.Before(was.until), was.connection == c.Connection
	result := SessionResult{WasPresent: isLive && (!isOwn || !was.isNew)}
	switch {
	case isLive && !isOwn && (!c.IsConnect || c.Lifetime <= 0 && c.Stamp < was.stamp):
		result.IsStored = true
	case c.Lifetime <= 0 && exists:
		s.endSession(c.Client)
	case c.Lifetime > 0 && (exists || len(s.sessions) < sessionsMax):
		s.sessions[c.Client] = mqttSession{c.Connection, now.Add(c.Lifetime), !result.WasPresent, c.Stamp}
		s.out.Records = append(s.out.Records, s.SessionSnapshot(now, c.Client)...)
		result.IsStored = true
	}
	return result, s.take()
}

func (s *State) endSession(client ID) {
	delete(s.sessions, client)
	s.write(record.Rec{Key: sessionKey(client)})
}

func (s *State) expireSessions(now time.Time) {
	var over []ID
	for client, one := range s.sessions {
		if !now.Before(one.until) {
			over = append(over, client)
		}
	}
	slices.Sort(over)
	for _, client := range over {
		s.endSession(client)
	}
}

// SessionClients lists the clients that have a session, sorted.
func (s *State) SessionClients() []ID { return slices.Sorted(maps.Keys(s.sessions)) }

// SessionSnapshot returns the record of a session, if there is one.
func (s *State) SessionSnapshot(now time.Time, client ID) []record.Rec {
	one, exists := s.sessions[client]
	if !exists {
		return nil
	}
	b := appendInt64(appendString(appendInt16(nil, valueVersion), one.connection), one.until.UnixMilli())
	return []record.Rec{{Timestamp: now.UnixMilli(), Key: sessionKey(client), Value: append(b, 0)}}
}

func sessionKey(client ID) []byte { return appendString(appendInt16(nil, sessionKeyVersion), client) }

func (s *State) replaySession(client ID, value []byte) error {
	if value == nil {
		delete(s.sessions, client)
		return nil
	}
	c := cursor{record.Fields{Left: value}}
	if version := c.int16(); version != valueVersion {
		return unsupported("MQTT session", version)
	}
	s.sessions[client] = mqttSession{connection: c.string(), until: time.UnixMilli(c.int64())}
	c.tags(nil)
	return c.end("an MQTT session")
}
