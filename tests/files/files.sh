# shellcheck shell=bash
# Functions for the sessions of `quorate run` and `quorate file`.
export FILES=$SOURCE/tests/files LIBRARY=$PROGRAMS/../lib/quorate/libquorate-file.so PYTHONDONTWRITEBYTECODE=1

# sanitized COMMAND...: a library that has ASan or TSan needs its runtime as the first library of the program.
sanitized() { LD_PRELOAD=$(ldd "$LIBRARY" | awk '/lib[at]san/ { print $3 }') ASAN_OPTIONS=detect_leaks=0 "$@"; }

# run WORD...: quorate run. lite FILE SQL...: the shell of SQLite, run in that way.
run() { sanitized quorate run "$@"; }
lite() { run -- sqlite3 -bail -cmd '.timeout 60000' "$@"; }

# inserts_with PACKAGE: Node.js loads this package of ./node_modules in each way, and writes to the link app.db. Prints the rows of the cluster's file.
inserts_with() {
    local way
    cp "$FILES/programs/insert.mjs" . || return
    for way in import require worker; do run -- node insert.mjs "$1" $way || return; done
    lite app.db "SELECT way FROM ways" | xargs
}

# stored_bytes: what the tables of the files take in the database of the cluster.
stored_bytes() { quorate dump --quiet stored.db && sqlite3 stored.db "SELECT sum(pgsize) FROM dbstat WHERE name LIKE '%stored_file%'" && rm stored.db; }

# debian_programs: makes Ruby, Rails, PHP, the libraries of Trac, and the drivers for Perl, Java and Go usable. They are unpacked, and not installed.
debian_programs() {
    local place packages=(ruby ruby-dev ruby-activerecord ruby-bootsnap ruby-bundler ruby-railties ruby-sqlite3 php-cli php-fpm php-sqlite3 libfcgi-bin
        php-illuminate-database php-illuminate-events
        libdbd-sqlite3-perl libxerial-sqlite-jdbc-java golang-github-mattn-go-sqlite3-dev python3-jinja2 python3-pkg-resources)
    place=${XDG_CACHE_HOME:-$PROGRAMS/..}/debian-programs-$(cksum <<<"${packages[*]}" | cut -d' ' -f1)
    # shellcheck source=scripts/lib/debian_programs.sh
    . "$SOURCE/scripts/lib/debian_programs.sh"
    if [ ! -d "$place/root" ]; then
        download_packages "$place" "${packages[@]}" && unpack_packages "$place" "$place/new" && mv "$place/new" "$place/root" || return
    fi
    DEBIAN=$(realpath "$place/root/usr")
    # paths PATTERN...: those that exist, among the unpacked files or on the machine.
    paths() { for pattern; do compgen -G "$DEBIAN/$pattern" || true; compgen -G "/usr/$pattern" || true; done | paste -sd:; }
    LD_LIBRARY_PATH=$(paths 'lib/*-linux-gnu') PERL5LIB=$(paths 'lib/*/perl5/5*') PYTHONPATH=$(paths lib/python3/dist-packages)
    RUBYLIB=$(paths lib/ruby/vendor_ruby 'lib/*/ruby/vendor_ruby/3*' 'lib/ruby/3*' 'lib/*-gnu/ruby/3*' 'share/rubygems-integration/all/gems/*/lib' \
        'share/rubygems-integration/all/gems/*/lib/concurrent-ruby' 'lib/*/rubygems-integration/3*/gems/*/lib' 'lib/*/rubygems-integration/3*/extensions/*/*/*')
    GEM_PATH=$(paths 'lib/ruby/gems/3*' share/rubygems-integration/all 'share/rubygems-integration/3*' 'lib/*/rubygems-integration/3*')
    LD_LIBRARY_PATH+=:$(paths 'lib/*/jni') GOPATH=$DEBIAN/share/gocode
    export LD_LIBRARY_PATH PERL5LIB PYTHONPATH RUBYLIB GEM_PATH GOPATH GO111MODULE=off
    RUBY=$(paths 'bin/ruby3*') PHP=$(paths 'bin/php8*') PHP_MODULES=$(paths 'lib/php/2*')
    RUBY=${RUBY%%:*} PHP="${PHP%%:*} -n -d extension_dir=${PHP_MODULES%%:*} -d extension=pdo -d extension=pdo_sqlite"
    JDBC=$DEBIAN/share/java/sqlite-jdbc.jar
}

# with_own_sqlite LIBRARY CC_ARGUMENT...: links the pinned SQLite into that library, with hidden symbols, as in the released binaries of drivers.
with_own_sqlite() {
    local pinned
    pinned=$(grep -oPm 1 -- '-isystem \K\S+/sqlite-[0-9.]+' "$PROGRAMS/../build.ninja") || return 77
    cc -w -shared -fPIC -fvisibility=hidden -DSQLITE_ENABLE_COLUMN_METADATA -I"$pinned" -o "$1" "${@:2}" "$pinned/sqlite3.c" -lm &&
        ! nm -D "$1" | grep ' sqlite3_open'
}

# own_gem SUITE: builds the gem sqlite3 of that suite of Debian with its own SQLite, in ./gem, and puts it first for Ruby.
own_gem() {
    local has=(RB_INTEGER_PACK RB_PROC_ARITY SQLITE3_{BACKUP_INIT,COLUMN_DATABASE_NAME,ENABLE_LOAD_EXTENSION,INITIALIZE,LOAD_EXTENSION,PREPARE_V2}
        TYPE_SQLITE3_{,U}INT64)
    apt_of "$1" deb-src source --only-source ruby-sqlite3 >/dev/null && mv ruby-sqlite3-*/ gem &&
        echo '__attribute__((visibility("default"))) void Init_sqlite3_native(void);' >gem/export.h &&
        CPATH=$(paths 'include/ruby-3*' 'include/*/ruby-3*') with_own_sqlite gem/lib/sqlite3/sqlite3_native.so "${has[@]/#/-DHAVE_}" -Igem/ext/sqlite3 \
            -include gem/export.h gem/ext/sqlite3/*.c &&
        RUBYLIB=$PWD/gem/lib:$RUBYLIB
}

# own_jdbc: builds the native library of xerial's driver with its own SQLite, and puts it first for Java.
own_jdbc() {
    local sources=xerial/src/main/java include
    include=$(dirname "$(realpath "$(command -v javac)")")/../include
    apt_of '' deb-src source --only-source xerial-sqlite-jdbc >/dev/null && mv xerial-sqlite-jdbc-*/ xerial &&
        javac -cp "$JDBC" -d jni -h jni $sources/org/sqlite/core/NativeDB.java && mv jni/org_sqlite_core_NativeDB.h jni/NativeDB.h &&
        with_own_sqlite jni/libsqlitejdbc.so -Ijni -I"$include" -I"$include/linux" $sources/org/sqlite/core/NativeDB.c &&
        LD_LIBRARY_PATH=$PWD/jni:$LD_LIBRARY_PATH
}

# recipe KIND FILE: saves the example of docs/use/clients.md in that language as FILE, and runs the command in its first line.
recipe() {
    documented use/clients.md "$1" 1 >"$2" && ln -sf "$JDBC" . &&
        eval "$(sed -E "1!d; s,^[^#/]*(#|//) ,,; s,quorate run,sanitized &,; s,-- ruby,-- $RUBY,; s,-- php,-- $PHP," "$2")"
}

# recipe_fails_over KIND FILE: after the first commands of the page, the recipe runs on three nodes, and then while each in turn is dead.
# Prints its outputs, and the number of rows.
recipe_fails_over() {
    local n
    nodes 3 && eval "$(documented use/clients.md sh 2 | sed -E "s/^quorate file shell/sanitized &/; s/:400([1-3])/:\$((PORT + \1 - 1))/g")" >/dev/null || return
    recipe "$@" >printed || return
    for n in 1 2 3; do kill_nodes $n && recipe "$@" >>printed && start_nodes $n || return; done
    lite game.db "SELECT count(*) FROM players" | cat printed - | xargs
}

# apt_of SUITE TYPE ARG...: runs apt-get for that suite of the machine's mirror, and changes only the current directory. An empty SUITE
# is the machine's release.
apt_of() {
    local release apt=(apt-get -qq -o Dir::Etc::SourceList=/dev/null -o Dir::Etc::SourceParts="$PWD" -o Dir::State::Lists="$PWD/lists" -o Dir::Cache="$PWD"
        -o APT::Sandbox::User="$(id -un)")
    # shellcheck source=/dev/null
    . "$SOURCE/scripts/lib/apt.sh" && release=$(. /etc/os-release && echo "$VERSION_CODENAME") && mkdir -p lists/partial &&
        derive_source "$release" "${1:-$release}" | sed "s/^Types: deb\$/Types: $2/" >own.sources && "${apt[@]}" update && "${apt[@]}" "${@:3}"
}

# cpython_source: unpacks Debian's source of its Python as ./cpython. No binary package has the tests of sqlite3.
cpython_source() { apt_of '' deb-src source --only-source "$(basename "$(realpath /usr/bin/python3)")" >/dev/null && mv python3.*/ cpython; }

# trac_program: makes the Trac of Debian 13 usable, after debian_programs. Debian 12 has none.
trac_program() {
    apt_of trixie deb download trac && dpkg-deb -x trac_*.deb trac-program && PYTHONPATH+=:$PWD/trac-program/usr/lib/python3/dist-packages
}

# disturb SECONDS: kills and pauses the leader in turn. A round ends when both programs of `twice` have committed again.
disturb() {
    local end=$((SECONDS + $1)) leader rounds=0
    while ((SECONDS < end)); do
        leader=$(leading) || return
        if ((rounds++ % 2)); then
            signal_nodes STOP "$leader" && both_go_on && signal_nodes CONT "$leader" && ready "$leader" || return
        else
            kill_nodes "$leader" && both_go_on && start_nodes "$leader" || return
        fi
        both_go_on || return
    done
    echo "$rounds rounds" >&2
}
both_go_on() { eventually "[ \$(wc -l <a.told) -gt $(($(wc -l <a.told) + 3)) ] && [ \$(wc -l <b.told) -gt $(($(wc -l <b.told) + 3)) ]" || ! cat a.log b.log; }

# twice SECONDS COMMAND...: runs COMMAND a and COMMAND b while the leaders are disturbed. Each prints a line for each of its commits, repeats what
# fails with SQLITE_BUSY, and ends when ./over exists. Any other error ends it with a message.
twice() {
    local a b
    run -- "${@:2}" a >a.told 2>a.log & a=$!
    run -- "${@:2}" b >b.told 2>b.log & b=$!
    both_go_on && disturb "$1" && touch over && wait $a && wait $b && ! grep '' a.log b.log && wc -l a.told b.told >&2 && return
    cat a.log b.log
    false
}

# counted FILE SELECT: the numbers that the programs were told are 1, 2, 3 and so on, and SELECT finds the same lines.
counted() {
    diff <(seq "$(cat a.told b.told | wc -l)") <(sort -n a.told b.told | cut -d' ' -f1) && diff <(sort -n a.told b.told) <(lite "$1" "$2") &&
        lite "$1" 'PRAGMA integrity_check'
}
