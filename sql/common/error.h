/* Why a statement has failed. Every function of this folder that takes a `struct sql_error` fills it when it returns false or NULL. */
#pragma once
#include "base/mem.h"

struct sql_error {
    char message[1024]; /* what is wrong, and what to do */
    struct slice place; /* the part of the user's text that is wrong; null: no single place */
    bool interrupted;   /* nothing is wrong: the user has ended the statement */
    bool retriable;     /* the cluster is unavailable now, and the same statement may succeed later */
    bool is_denied;     /* the user lacks a right */
};

/* These functions replace the error, and return false. */
bool sql_fail(struct sql_error *e, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
bool sql_fail_at(struct sql_error *e, struct slice place, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
bool sql_fail_interrupted(struct sql_error *e);
