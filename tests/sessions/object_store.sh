# shellcheck shell=bash
# Functions for sessions with an object store (see fake_object_store). Its bucket b is the folder ./store/b.
unset "${!AWS_@}"
STORE_HOST=127.0.0.1:$((PORT + 25))
export AWS_ENDPOINT_URL=http://$STORE_HOST

# object_store [CERTIFICATE]: starts it, and writes ./credentials for it.
object_store() {
    mkdir -p store/b && install -m 600 /dev/null credentials &&
        printf '[default]\naws_access_key_id = test-key\naws_secret_access_key = test/secret+key\n' >credentials &&
        "$SOURCE/tests/sessions/fake_object_store" "${STORE_HOST#*:}" store "$@"
}

# store_keys: puts its keys into the environment. faults [WORD...]: replaces its faults.
store_keys() { export AWS_ACCESS_KEY_ID=test-key AWS_SECRET_ACCESS_KEY=test/secret+key; }
faults() { echo "$*" >store/faults.new && mv store/faults.new store/faults; }

# store_requests PATTERN: how many requests have matched since store/requests was emptied.
store_requests() { grep -c -- "$1" store/requests || true; }
