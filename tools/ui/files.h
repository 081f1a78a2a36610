/* Serves the static files of `weir ui`'s web page: those that files.def lists, and those that the page shares
 * with the brokers' status page. */
#pragma once

struct http_request;

void ui_serve_file(struct http_request *r);
