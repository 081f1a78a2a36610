/* Reads the lines in which librdkafka logs that a connection has failed:
 *
 *     sasl_ssl://a.example:9092/bootstrap: Connect to ipv4#10.0.0.1:9092 failed: Connection refused (after 0ms in state CONNECT) */
#pragma once
#include "net/client/connect_error.h"

/* The callback that checks certificates logs OpenSSL's verdict as a number after this text. */
#define CONNECT_LOG_VERDICT "weir's verdict: "

/* first_contact: no broker has responded yet. false: the line isn't about a failed connection. */
bool connect_log_parse(const char *facility, const char *line, bool first_contact, struct connect_error *out);
