/* load_api: POST /db/load, as rqlite's clients know it; and /boot, which takes an SQLite file alone, on a
 * cluster of one node.
 *
 * An SQLite file, of any size that the disk has room for, replaces all that is not the store's own. If that
 * includes stored files, it needs the parameter replace_files. The content changes in one entry of the log,
 * so all readers of all nodes see all of the old content up to it and all of the new one from it on; an error
 * leaves the old one. While that entry is being applied, which takes about as long as making the tables and
 * indexes does, writes wait. The file is looked at, then its stream (storage/transfer/load.h) is cut into
 * pieces, a few of which are on their way at once:
 *
 *     CHECK -> BEGIN -> PIECES -> FINISH -> done
 *                  `------`---------`-> ABORT -> done, failed
 *
 * Any node does it, not only the leader. What fails for a while (no leader, a full queue, an unknown outcome)
 * is sent again until there was no progress for so long; every command may come twice. If its client leaves,
 * it is given up, unless its end is under way.
 *
 * Any other body is one SQL script, all of it or nothing. BEGIN and COMMIT, as dumps have them, are left out.
 * A small script is one request. A large one takes the way above, with other commands:
 *
 *     a dump       becomes an SQLite file in CHECK (script_file.h), whose tables are added
 *     any other    is sent in parts, and runs in FINISH (script_parts.h), while other writes wait */
#ifndef QUORATE_HTTP_TRANSFER_LOAD_API_H
#define QUORATE_HTTP_TRANSFER_LOAD_API_H

enum {
    /* With its command it fits into an entry of the log at the least segment-bytes: the leader's counts, and
     * this node does not know it. */
    LOAD_API_PIECE_BYTES = 56 * 1024,
    LOAD_API_WINDOW = 4,                   /* pieces on their way */
    LOAD_API_WHOLE_MAX = 16 * 1024 * 1024, /* bytes of a small script, unless request-max is less */
    LOAD_API_AGAIN_MS = 100,
    LOAD_API_FINISH_MS = 10 * 60 * 1000, /* of the commands behind all rows: they make indexes, and the end */
    LOAD_API_SCRIPT_BYTES_PER_MS = 1000, /* a script that runs at the end gets this time in addition */
    LOAD_API_SAY_MS = 5000,
};

#endif
