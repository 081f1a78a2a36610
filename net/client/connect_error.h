/* Why a connection of a client has failed, in enough detail to tell a person what to correct. */
#pragma once
#include "base/err.h"
#include "net/tls.h"

/* A later one tells more about what is wrong. From CONNECT_NOT_KAFKA on, a server was reached, and trying again won't help. */
enum connect_problem {
    CONNECT_FAILED, /* none of the others; `detail` has the reason */
    CONNECT_REFUSED,
    CONNECT_TIMEOUT,
    CONNECT_NO_HOST,
    CONNECT_CLOSED,
    CONNECT_NOT_KAFKA,
    CONNECT_WANTS_TLS,
    CONNECT_HAS_NO_TLS,
    CONNECT_TLS_FAILED,
    CONNECT_UNTRUSTED,
    CONNECT_WRONG_HOST,
    CONNECT_WANTS_LOGIN,
    CONNECT_HAS_NO_LOGIN,
    CONNECT_WRONG_MECHANISM,
    CONNECT_LOGIN_FAILED,
};

static inline bool connect_problem_is_lasting(enum connect_problem problem)
{
    return problem >= CONNECT_NOT_KAFKA;
}

/* When one bootstrap server has a lasting problem, the others get this long to respond. */
enum { CONNECT_GRACE_MS = 1500 };

struct connect_error {
    enum connect_problem problem;
    enum err err;
    int32_t node;      /* the node that advertises the address; -1: the caller has given the address */
    bool has_others;   /* the other bootstrap servers have failed too */
    char address[272]; /* host:port */
    char detail[256];  /* the reason that TLS or the server gives; may be empty */
};

/* What the client knows when a connection ends. */
struct connect_facts {
    enum err err;
    enum tls_fault tls_fault; /* with E_TLS */
    bool resolving;           /* it has no address yet */
    bool uses_tls, logs_in;
    bool first_contact; /* it is a bootstrap server, and no call has had a response from it */
    bool has_versions;  /* ApiVersions had a response, which needs no login */
    bool got_tls_alert; /* in place of a response */
};

enum connect_problem connect_problem_of(const struct connect_facts *f);
enum connect_problem connect_problem_of_tls(enum tls_fault fault);
