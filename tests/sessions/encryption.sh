# shellcheck shell=bash
# Functions for the sessions about the encryption of a node's files. All planted texts begin with PLANTED.

# new_key FILE...: writes a master key to each. key_of FILE: its id.
new_key() {
    local file
    for file; do (umask 077 && openssl rand -base64 32 >"$file") || return; done
}
key_of() { quorate key show "$1" | grep -oE '\b[0-9a-f]{8}\b' | sed -n 1p; }

# disk N: the column disk of quorate status for node N.
disk() { eventually "at $1 status" | awk -v id="$1" '$1 == id { print $NF }'; }

# plant: writes text to a table's name, a row, a key, a value, a blob and a procedure.
plant() {
    quorate sql "CREATE TABLE IF NOT EXISTS PLANTED_table(x)" "INSERT INTO PLANTED_table VALUES ('PLANTED_row')" >/dev/null &&
        quorate kv put app PLANTED_key PLANTED_value >/dev/null && echo PLANTED_blob | quorate blob put PLANTED_name -q &&
        echo "SELECT 'PLANTED_body'" | quorate procedure put PLANTED_procedure - >/dev/null
}

# take_snapshot N: node N takes a snapshot, and saves the pages of its older ones that have changed.
take_snapshot() { answers "$1" 200 '/v1/snapshots?timeout=1m' -X POST >/dev/null; }

# planted_in DIR: the files with planted text, without DIR and their numbers.
planted_in() { [ -d "$1" ] && { grep -rslaF PLANTED "$1" || true; } | sed -E "s|^$1/||; s|chunks/.*|chunks/|; s|-?[0-9a-f]*[0-9][0-9a-f]*||" | sort -u; }

# header_at FILE: the offset of its header of encryption. In a WAL it follows a header for other programs.
header_at() { [[ $1 == *-wal ]] && echo 32 || echo 0; }
has_header() { [ "$(dd if="$1" bs=1 skip="$(header_at "$1")" count=8 2>/dev/null | tr -d '\0')" = QRTCRYP1 ]; }

# not_encrypted DIR: the files that are not empty and have no header of encryption. The stamp has no data.
not_encrypted() {
    local file
    find "$1" -type f ! -name stamp ! -empty | sort | while read -r file; do
        has_header "$file" || [ ! -s "$file" ] || echo "${file#"$1"/}"
    done
}

# data_keys DIR: the numbers of the data keys that its files name.
data_keys() {
    local file
    find "$1" -type f ! -empty | while read -r file; do
        ! has_header "$file" || od -An -tu4 -j$(($(header_at "$file") + 12)) -N4 "$file" 2>/dev/null || true
    done | sort -nu | xargs
}

# fingerprint DIR: changes with any name or byte in it.
fingerprint() { (cd "$1" && find . | sort && find . -type f | sort | xargs sha256sum) | sha256sum; }

# refused N TEXT [FLAG...]: node N must not start: status 2 or $wanted, TEXT, no advice to replace it, and the same files afterwards.
refused() {
    local before status=0
    before=$(fingerprint "node$1") && : >"node$1.log" && start_node "$1" "${@:3}"
    ended "$1" || status=$?
    [ $status = "${wanted:-2}" ] && grep -qF -- "$2" "node$1.log" && ! grep -qi -e replace -e join "node$1.log" && [ "$before" = "$(fingerprint "node$1")" ]
}

# flip FILE OFFSET: changes one bit.
flip() {
    printf %b "\\x$(printf %x $(($(od -An -tu1 -j"$2" -N1 "$1") + 0 ^ 4)))" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}
