// The users and logins.
"use strict";
