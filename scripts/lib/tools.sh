# The compilers, CMake and Node.js that the project needs. apt installs none of them, because those of Debian 12 and 13 are too old. Sourced.

# CMakeLists.txt and package.json say the same.
declare -gA oldest_version=([GCC]=16 [Clang]=22 [CMake]=4.4 [Node.js]=26)

# is_current NAME VERSION: whether that version is new enough. NAME is a key of oldest_version.
is_current() { printf '%s\n' "${oldest_version[$1]}" "$2" | sort --version-sort --check=quiet; }

# user_cc ARGUMENT...: runs the compiler that CMake takes. CC is a path, or a command with arguments.
user_cc() { if command -v "${CC:-cc}" >/dev/null; then "${CC:-cc}" "$@"; else ${CC:-cc} "$@"; fi; }

# compiler_version COMMAND: prints its name and version, such as "GCC 16.2".
compiler_version() {
    "$1" -E -P -x c - <<'END' | sed -nE 's/^([A-Za-z]+ [0-9]+) ([0-9]+)$/\1.\2/p'
#if defined __clang__
Clang __clang_major__ __clang_minor__
#elif defined __GNUC__
GCC __GNUC__ __GNUC_MINOR__
#endif
END
}

# require_tools TOOL...: exits with one message about all of them that are missing or too old. A TOOL is cc, c++, cmake or node.
require_tools() {
    local tool needed name version problems=()
    for tool; do
        needed="GCC ${oldest_version[GCC]} or Clang ${oldest_version[Clang]}"
        case $tool in
        cc) tool=${CC:-cc} && read -r name version <<<"$(compiler_version user_cc)" ;;
        c++) read -r name version <<<"$(compiler_version c++)" ;;
        cmake) name=CMake needed="CMake ${oldest_version[CMake]}" version=$(cmake --version | sed -n 's/^cmake version //p' || true) ;;
        node) name=Node.js needed="Node.js ${oldest_version[Node.js]}" version=$(node --version | sed 's/^v//' || true) ;;
        esac 2>/dev/null
        if [ -z "$version" ]; then
            problems+=("  $tool is missing: Quorate needs $needed, or later")
        elif ! is_current "$name" "$version"; then
            problems+=("  $tool is $name $version: Quorate needs $needed, or later")
        fi
    done
    [ ${#problems[@]} -gt 0 ] || return 0
    printf '%s\n' "${0##*/}: error: a tool is missing or too old" "${problems[@]}" \
        "Put current ones first on the PATH, and run this again. If your distribution lacks them, scripts/install-tools gets them from conda-forge." >&2
    exit 1
}
