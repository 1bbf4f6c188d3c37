// A node in a C++23 program: smart pointers own the connection and the statement.
//
//     tables CONFIG
#include <quorate.h>

#include <memory>
#include <print>

int main(int argc, char **argv)
{
    if (argc != 2) {
        std::println(stderr, "usage: tables CONFIG");
        return 2;
    }
    std::unique_ptr<quorate_db, decltype(&quorate_db_close)> db(nullptr, quorate_db_close);
    std::unique_ptr<quorate_stmt, decltype(&quorate_finalize)> tables(nullptr, quorate_finalize);

    int rv = quorate_db_start(argv[1], std::out_ptr(db));
    if (rv == QUORATE_DB_OK) {
        rv = quorate_prepare(db.get(), "SELECT name FROM sqlite_schema WHERE type = 'table'", -1, std::out_ptr(tables), nullptr);
    }
    while (tables && (rv = quorate_step(tables.get())) == QUORATE_DB_ROW) {
        std::println("{}", reinterpret_cast<const char *>(quorate_column_text(tables.get(), 0)));
    }
    if (rv != QUORATE_DB_DONE) {
        std::println(stderr, "{}", quorate_errmsg(db.get()));
        return 1;
    }
}
