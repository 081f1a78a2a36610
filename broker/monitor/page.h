/* The status page: page.html and page.js, as they are in this folder. The build puts them into the program. */
#pragma once
#include "net/http/page_css.h"

struct slice page_html(void);
struct slice page_js(void);
