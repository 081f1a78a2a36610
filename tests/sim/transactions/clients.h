/* The clients of the `transactions` scenario, and the checks on what they read.
 *
 *     writers    write to both partitions of `made` in transactions that they commit, abort, or leave open
 *     copiers    copy each record of `made` to `copied`, in one transaction with the consumed offset. The two share a
 *                transactional id, so the one that started last fences the other
 *     a reader   keeps reading `made` with read_committed
 *
 * Some use the protocol of transaction.version 2, others that of version 1.
 *
 * Checks:
 *   - a record is read only if its transaction may have been committed
 *   - in the end each transaction is present completely, once and in order, or absent; an acknowledged one is present
 *   - `copied` holds the same records as `made`, in the same order
 *   - no transaction stays open: readers reach the end of both topics */
#pragma once
#include "producer.h"

struct txn_clients;

struct txn_clients_tally {
    uint64_t committed, aborted, left_open, unknown, fenced, copied, read;
};

struct txn_clients *txn_clients_new(struct sim *s, int node, int servers, struct bad_disks *j);
void txn_clients_set_idle(struct txn_clients *t,
                          bool rest); /* true: writers finish their transaction and begin no other */
/* True if the writers are idle, and the reader and a copier have reached the end. */
bool txn_clients_settled(void *txn_clients);
void txn_clients_print_progress(const struct txn_clients *t); /* prints each client's state to stderr */
/* Starts reading and checking everything from the start. txn_clients_checked() is true when that is done. */
void txn_clients_check(struct txn_clients *t);
bool txn_clients_checked(void *txn_clients);
const struct txn_clients_tally *txn_clients_tally(const struct txn_clients *t);
void txn_clients_drop(struct txn_clients *t); /* also ends the clients' machine */
