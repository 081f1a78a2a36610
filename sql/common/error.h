/* The error that says why a SQL statement has failed. Every function in sql/ that takes a `struct sql_error`
 * fills that struct when it returns false or NULL. */
#pragma once
#include "base/mem.h"

struct sql_error {
    char message[1024]; /* what is wrong, and what to do */
    /* The part of the user's SQL text that is wrong; null if no single part is to blame. */
    struct slice place;
    bool interrupted; /* nothing is wrong: the user has ended the statement */
    bool retriable;   /* the cluster is unavailable now, and the same statement may succeed later */
    bool is_denied;   /* the user lacks a permission */
};

/* sql_fail(), sql_fail_at() and sql_fail_interrupted() overwrite `e` with a new error. They always return
 * false, so that a caller can write `return sql_fail(…)`. */
bool sql_fail(struct sql_error *e, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
bool sql_fail_at(struct sql_error *e, struct slice place, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
bool sql_fail_interrupted(struct sql_error *e);
