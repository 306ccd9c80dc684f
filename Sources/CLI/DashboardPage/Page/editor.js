// The editor.
"use strict";
