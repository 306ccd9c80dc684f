// The settings.
"use strict";
