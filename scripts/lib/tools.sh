# The compilers, CMake and Node.js that the project needs. apt installs none of them, because those of Debian 12 and 13 are too old. Sourced.

# CMakeLists.txt and package.json say the same.
declare -gA oldest_version=([GCC]=16 [Clang]=22 [CMake]=4.4 [Node.js]=26)

# compiler_version COMMAND...: prints its name and version, such as "GCC 16.2".
compiler_version() {
    "$@" -E -P -x c - <<'END' | sed -nE 's/^([A-Za-z]+ [0-9]+) ([0-9]+)$/\1.\2/p'
#if defined __clang__
Clang __clang_major__ __clang_minor__
#elif defined __GNUC__
GCC __GNUC__ __GNUC_MINOR__
#endif
END
}

# version_problem TOOL COMMAND...: prints one line if the command is missing or too old. TOOL is cc, c++, cmake or node.
version_problem() {
    local command=("${@:2}") needed name version
    case $1 in
    cc | c++)
        needed="GCC ${oldest_version[GCC]} or Clang ${oldest_version[Clang]}"
        read -r name version <<<"$(compiler_version "${command[@]}" 2>/dev/null)"
        ;;
    cmake) name=CMake version=$("${command[@]}" --version 2>/dev/null | sed -n 's/^cmake version //p') ;;
    node) name=Node.js version=$("${command[@]}" --version 2>/dev/null | sed 's/^v//') ;;
    esac
    needed=${needed:-$name ${oldest_version[$name]}}
    if [ -z "$version" ]; then
        echo "${command[*]} is missing: Quorate needs $needed, or later"
    elif ! printf '%s\n' "${oldest_version[$name]}" "$version" | sort --version-sort --check=quiet; then
        echo "${command[*]} is $name $version: Quorate needs $needed, or later"
    fi
}

# require_tools TOOL...: exits with one message about all of them that are missing or too old.
require_tools() {
    local tool command problem problems=()
    for tool; do
        command=("$tool")
        [ "$tool" != cc ] || read -ra command <<<"${CC:-cc}"
        problem=$(version_problem "$tool" "${command[@]}")
        [ -z "$problem" ] || problems+=("  $problem")
    done
    [ ${#problems[@]} -gt 0 ] || return 0
    printf '%s\n' "${0##*/}: error: a tool is missing or too old" "${problems[@]}" \
        "Put current ones first on the PATH, and run this again. If your distribution lacks them, scripts/install-tools gets them from conda-forge." >&2
    exit 1
}
