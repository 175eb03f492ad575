package app

// Dependencies is what the program uses beside Kafka. Its fields are inputs of the verb app.start, and flags of
// `ister test`.
type Dependencies struct{}
