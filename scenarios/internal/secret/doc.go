// Package secret keeps passwords and tokens out of what a run writes. A Scrubber first learns secrets from what the run
// is given, and then hides them wherever they appear.
//
// What must hold:
//   - A secret is hidden in each spelling that JSON, YAML, HTML, XML, a URL or a shell gives it, also nested.
//   - A short or ordinary secret is hidden only where it stands as a password, so that it garbles nothing else.
//   - JSON stays valid, and keeps its keys and numbers.
//
// It goes by names and by the form of URLs, so it cannot find a secret that is given without either.
//
// File map:
//
//	doc.go       this page
//	find.go      the Scrubber, and how it learns secrets
//	spelling.go  where a text has a secret
//	hide.go      replacing secrets in texts, JSON and command lines
//	files.go     replacing them in files
package secret
