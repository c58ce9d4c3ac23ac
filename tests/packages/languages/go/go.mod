module chronik.test/application

go 1.27

require (
	chronik.test/chronik-stream v0.15.0
	github.com/twmb/franz-go v1.22.6
)

require (
	github.com/klauspost/compress v1.21.1 // indirect
	github.com/pierrec/lz4/v4 v4.2.1 // indirect
	github.com/twmb/franz-go/pkg/kmsg v1.15.3 // indirect
)

// The test replaces this path with that of a copy.
replace chronik.test/chronik-stream => ../../../../packaging/go
