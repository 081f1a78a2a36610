/* Reads one request of HTTP/1.1 from bytes that arrive in any pieces. The parser is llhttp, or http-parser on a system without it. Pure.
 *
 * Order:  it stops after the head, so that the caller can refuse the request before its body takes memory.
 * Memory: it grows with the bytes that have arrived, never with an announced length. The head lies in the request's arena.
 * Always: both parsers refuse the same malformed lines and chunks. */
#pragma once
#include "net/http/request.h"

enum http_read_result {
    READ_NEEDS_MORE,
    READ_HEAD,     /* the request has all but its body. Read on, even if no byte is left */
    READ_COMPLETE, /* this result and those below are the last one */
    READ_MALFORMED,
    READ_TOO_LONG, /* the head */
};

/* What the head says about the connection. */
struct http_framing {
    bool is_http_1_1, keep_alive;
    uint64_t body_min; /* the announced length; 1 for a body in chunks */
};

struct http_reader;
struct http_reader *http_reader_new(struct http_request *to, struct bytes *body); /* appends to `body` */
void http_reader_drop(struct http_reader *r);                                     /* NULL is fine */
/* Takes bytes off the front of `in`. */
enum http_read_result http_read(struct http_reader *r, struct slice *in, size_t head_max);
struct http_framing http_reader_framing(const struct http_reader *r); /* all zero before READ_HEAD */
