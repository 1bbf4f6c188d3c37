/* txn_kind: how an open transaction uses the write lock. "The four kinds" in docs/internals/transactions.md
 * says which BEGIN opens which kind. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_TXN_KIND_H
#define QUORATE_STORAGE_TRANSACTIONS_TXN_KIND_H

enum txn_kind {
    TXN_READ_ONLY,  /* it never takes the lock, and a statement that writes fails */
    TXN_EXCLUSIVE,  /* it holds the lock */
    TXN_CONCURRENT, /* it writes without the lock, and its COMMIT is validated (validator.h) */
    TXN_DEFERRED,   /* it reads without the lock, and becomes exclusive at its first write */
    TXN_KINDS
};

#endif
