#include "net/client/connect_error.h"

enum connect_problem connect_problem_of_tls(enum tls_fault fault)
{
    static const enum connect_problem problems[] = {[TLS_FAULT_NO_HANDSHAKE] = CONNECT_HAS_NO_TLS,
                                                    [TLS_FAULT_AUTHORITY] = CONNECT_UNTRUSTED,
                                                    [TLS_FAULT_HOST] = CONNECT_WRONG_HOST,
                                                    [TLS_FAULT_OTHER] = CONNECT_TLS_FAILED};

    return problems[fault];
}

/* A broker gives no reason when a client lacks TLS or a login: it only closes the connection. If that happens
 * before the response to ApiVersions, TLS is missing. If it happens afterwards, the login is missing. */
static enum connect_problem problem_of_closed_connection(const struct connect_facts *f)
{
    if (f->first_contact && !f->has_versions && !f->uses_tls)
        return CONNECT_WANTS_TLS;
    if (f->first_contact && f->has_versions && !f->logs_in)
        return CONNECT_WANTS_LOGIN;
    return CONNECT_CLOSED;
}

enum connect_problem connect_problem_of(const struct connect_facts *f)
{
    if (f->resolving)
        return CONNECT_NO_HOST;
    switch (f->err) {
    case E_REFUSED:
        return CONNECT_REFUSED;
    case E_TIMEOUT:
        return CONNECT_TIMEOUT;
    case E_EOF:
    case E_RESET:
        return problem_of_closed_connection(f);
    case E_MALFORMED:
        return f->got_tls_alert ? CONNECT_WANTS_TLS : CONNECT_NOT_KAFKA;
    case E_TLS:
        return connect_problem_of_tls(f->tls_fault);
    case E_ILLEGAL_SASL_STATE:
        return f->first_contact ? CONNECT_HAS_NO_LOGIN : CONNECT_LOGIN_FAILED;
    case E_UNSUPPORTED_SASL_MECHANISM:
        return CONNECT_WRONG_MECHANISM;
    case E_SASL_AUTHENTICATION_FAILED:
        return CONNECT_LOGIN_FAILED;
    default:
        return CONNECT_FAILED;
    }
}
