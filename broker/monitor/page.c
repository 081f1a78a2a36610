#include "broker/monitor/page.h"
#include "base/include_file.h"

INCLUDE_FILE(page_html, "broker/monitor/page.html")
INCLUDE_FILE(page_js, "broker/monitor/page.js")
