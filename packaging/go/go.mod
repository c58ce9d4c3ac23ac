// A broker for the tests of Go applications. See docs/testing.md.
// The module is not published. Its domain is a reserved one, so the path cannot resolve to foreign code.
module chronik.test/chronik-stream

go 1.27
