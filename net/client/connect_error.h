/* Classifies why a client's connection has failed, in enough detail to tell a person what to correct. */
#pragma once
#include "base/err.h"
#include "net/tls.h"

/* The reasons why a connection can fail, ordered from the least to the most informative. The reasons from
 * CONNECT_NOT_KAFKA on are "lasting": the client has reached a server, and trying again won't help. */
enum connect_problem {
    CONNECT_FAILED, /* none of the other reasons; connect_error.detail has the cause */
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

/* When one bootstrap server has failed for a reason that a retry won't fix, such as a wrong password, the
 * client waits this long for the other bootstrap servers before it fails the calls. */
enum { CONNECT_GRACE_MS = 1500 };

struct connect_error {
    enum connect_problem problem;
    enum err err;
    /* The id of the node that advertises the address. -1 if the caller has supplied the address. */
    int32_t node;
    bool has_others;   /* true if the other bootstrap servers have failed too */
    char address[272]; /* the server's address, as host:port */
    char detail[256];  /* the reason that TLS or the server gives; may be empty */
};

/* What the client knows when a connection ends. connect_problem_of() derives the likely cause from these
 * facts. */
struct connect_facts {
    enum err err;
    enum tls_fault tls_fault; /* the kind of TLS failure, if `err` is E_TLS */
    bool resolving;           /* true if the host name hadn't been resolved to an address yet */
    bool uses_tls, logs_in;
    /* True if the server is a bootstrap server, and no call has had a response from it yet. */
    bool first_contact;
    bool has_versions;  /* true if the server has responded to ApiVersions, which needs no login */
    bool got_tls_alert; /* true if the server has sent a TLS alert in place of a Kafka response */
};

enum connect_problem connect_problem_of(const struct connect_facts *f);
enum connect_problem connect_problem_of_tls(enum tls_fault fault);
