// The gallery of applications.
"use strict";
