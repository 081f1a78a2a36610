/* Parses one HTTP/1.1 request from bytes that arrive in pieces of any size. It does no I/O. The parser is the
 * library llhttp, or http-parser on a system without llhttp. The "head" of a request is the request line and
 * the headers.
 *
 * Order:  parsing stops after the head, so that the caller can refuse the request before the body takes
 *         memory.
 * Memory: the memory grows with the bytes that have arrived, and never with a length that the request
 *         announces. The head is stored in the request's arena.
 * Always: both libraries refuse the same malformed lines and chunks. */
#pragma once
#include "net/http/request.h"

enum http_read_result {
    READ_NEEDS_MORE,
    /* The request line and the headers are parsed. Call http_read() again, even if no input is left. */
    READ_HEAD,
    READ_COMPLETE, /* The whole request is parsed. This result and the following ones are final. */
    READ_MALFORMED,
    READ_TOO_LONG, /* the request line and the headers exceed head_max */
};

/* What a request's first line and headers say about the connection and about the body's length. */
struct http_framing {
    bool is_http_1_1, keep_alive;
    uint64_t body_min; /* the body's announced length, or 1 if the body is chunked */
};

struct http_reader;
/* Creates a parser that fills in the request `to`, and appends the request's body to `body`. */
struct http_reader *http_reader_new(struct http_request *to, struct bytes *body);
void http_reader_drop(struct http_reader *r); /* `r` may be NULL */
/* Parses bytes from the front of *in, and advances *in past them. The request line and the headers may have
 * at most `head_max` bytes. */
enum http_read_result http_read(struct http_reader *r, struct slice *in, size_t head_max);
/* Returns what the request's first line and headers say about the connection and the body's length. Returns a
 * zeroed struct until http_read() has returned READ_HEAD. */
struct http_framing http_reader_framing(const struct http_reader *r);
