/* Writes and reads the frames of HTTP/2 (RFC 9113) by hand, so that a test can send what no library would. */
#pragma once
#include "base/mem.h"

#define HTTP2_PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

enum frame_type {
    FRAME_DATA,
    FRAME_HEADERS,
    FRAME_PRIORITY,
    FRAME_RESET,
    FRAME_SETTINGS,
    FRAME_PUSH_PROMISE,
    FRAME_PING,
    FRAME_GOAWAY,
    FRAME_WINDOW,
    FRAME_CONTINUATION,
    FRAME_TYPES
};
enum { FLAG_END_STREAM = 1, FLAG_ACK = 1, FLAG_END_HEADERS = 4 };

struct http2_frame {
    enum frame_type type;
    uint8_t flags;
    uint32_t stream;
    struct slice payload;
};

void http2_add_frame(struct bytes *to, struct http2_frame frame);
void http2_add_number(struct bytes *to, enum frame_type type, uint32_t stream,
                      uint32_t number); /* RESET or WINDOW */
/* `lines` are like ":path /echo\n". Neither a name nor a value has more than 126 bytes. */
void http2_add_headers(struct bytes *to, enum frame_type type, uint8_t flags, uint32_t stream,
                       const char *lines);
bool http2_take_frame(struct slice *rest, struct http2_frame *out); /* false: no complete frame is left */
