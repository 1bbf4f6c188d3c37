# Sourced: puts the release build's executables on the PATH of this shell, and the Python package on its PYTHONPATH.
quorate_source=$(cd "$(dirname "${BASH_SOURCE[0]:-$0}")/../.." && pwd)
export PATH="$quorate_source/build/release/bin:$PATH" PYTHONPATH="$quorate_source/clients/python${PYTHONPATH:+:$PYTHONPATH}"
unset quorate_source
