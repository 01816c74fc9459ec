//go:build !cgo

package tenure

// The compiler prints this text. Files without C code have the constraint cgo, so it is the only error.
var _ int = "package tenure needs cgo: install a C compiler and build with CGO_ENABLED=1; its README has a recipe for a static executable"
