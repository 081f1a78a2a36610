/* Reads the lines in which librdkafka logs that a connection has failed:
 *
 *     sasl_ssl://a.example:9092/bootstrap: Connect to ipv4#10.0.0.1:9092 failed: Connection refused (after 0ms in state CONNECT) */
#pragma once
#include "net/client/connect_error.h"

/* weir's callback that checks certificates logs this text, followed by OpenSSL's result as a number. */
#define CONNECT_LOG_VERDICT "weir's verdict: "

/* Parses one log line of librdkafka. Returns false if the line isn't about a failed connection.
 * `first_contact` says that no broker has responded yet. */
bool connect_log_parse(const char *facility, const char *line, bool first_contact, struct connect_error *out);
