#!/bin/sh
# rustdoc with its unstable JSON output allowed. Setting the variable for all of cargo would
# rebuild every dependency whose build script reads it.
RUSTC_BOOTSTRAP=1 exec rustdoc "$@"
