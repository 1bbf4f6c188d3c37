// A node in a C++ program: smart pointers own the connection and the statement.
//
//     tables CONFIG
#include <quorate.h>

#include <iostream>
#include <memory>

int main(int argc, char **argv)
{
    if (argc != 2) {
        std::cerr << "usage: tables CONFIG\n";
        return 2;
    }
    quorate_db *opened = nullptr;
    quorate_stmt *prepared = nullptr;
    int rv = quorate_db_start(argv[1], &opened);
    const std::unique_ptr<quorate_db, decltype(&quorate_db_close)> db(opened, quorate_db_close);

    if (rv == QUORATE_DB_OK) {
        rv = quorate_prepare(db.get(), "SELECT name FROM sqlite_schema WHERE type = 'table'", -1, &prepared, nullptr);
    }
    const std::unique_ptr<quorate_stmt, decltype(&quorate_finalize)> tables(prepared, quorate_finalize);

    while (tables && (rv = quorate_step(tables.get())) == QUORATE_DB_ROW) {
        std::cout << quorate_column_text(tables.get(), 0) << '\n';
    }
    if (rv != QUORATE_DB_DONE) {
        std::cerr << quorate_errmsg(db.get()) << '\n';
        return 1;
    }
}
