# Go, for the package of clients/go and its example. That of Debian 12 and 13 is too old. Sourced.

go_version=1.26 # clients/go/go.mod says the same
go_place=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/go

# has_go: whether the first Go on the PATH is new enough.
has_go() {
    local version
    version=$(GOTOOLCHAIN=local go env GOVERSION 2>/dev/null) && printf '%s\n' "go$go_version" "$version" | sort --version-sort --check=quiet
}

# use_go: puts a current Go on the PATH, and lets it compile with cc. Fails if there is none.
use_go() {
    has_go || PATH=$go_place/bin:$PATH
    export CGO_ENABLED=1 CC=${CC:-cc} GOTOOLCHAIN=local
    has_go
}

# install_go: gets Go from conda-forge, unless the PATH has a current one. Needs conda.sh. That build brings no C compiler of its own.
install_go() { has_go || conda_install "$go_place" "go-nocgo=$go_version"; }
