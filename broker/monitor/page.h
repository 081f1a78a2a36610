/* Serves the static files of the status page: page.html and page.js of this folder, unchanged, and the files
 * that the page shares with `weir ui`. */
#pragma once

struct http_request;

void page_serve_file(struct http_request *r);
