/* An HTTP client that fetches one document: the URL, the request, the response and its limit. It doesn't follow redirects.
 * The caller has the socket: key_fetch.c on a loop, tools/client/http_get.c on a tool's main thread. */
#pragma once
#include "base/mem.h"

enum { HTTP_HOST_MAX = 255 };

struct http_url {
    bool tls;
    char host[HTTP_HOST_MAX + 1]; /* an IPv6 address without its brackets */
    uint16_t port;
    struct slice authority; /* host and port as the URL writes them, for Host: */
    struct slice path;      /* with the query; empty means "/" */
};
/* Parses http://HOST[:PORT][/PATH] or https:… False: `text` isn't such a URL. The slices point into `text`. */
bool http_url_parse(const char *text, struct http_url *out);

/* accept: the media type that is wanted. */
void http_write_get_request(const struct http_url *url, const char *accept, struct bytes *to);

enum http_state { HTTP_MORE, HTTP_DONE, HTTP_BAD };
/* Parses the part of a response that has arrived so far. ended: the server has closed the connection. When the response is
 * complete, `body` gets the document. HTTP_BAD: `why` has the reason. */
enum http_state http_response_parse(struct slice in, bool ended, struct bytes *body, char *why,
                                    size_t why_size);

/* Collects a response of at most `max` bytes. While the state is HTTP_MORE, the caller reads into http_response_buffer(), and
 * calls http_response_received(), or http_response_ended() at the end of the stream. */
struct http_response {
    enum http_state state;
    struct bytes body; /* HTTP_DONE: the document */
    char why[200];     /* HTTP_BAD: the reason */
    /* private */
    struct bytes in;
    size_t max;
};
void http_response_init(struct http_response *r, struct heap *heap, size_t max);
void http_response_reset(struct http_response *r); /* frees its memory; it can take another response */
struct slice http_response_buffer(struct http_response *r);
void http_response_received(struct http_response *r, size_t len);
void http_response_ended(struct http_response *r);
