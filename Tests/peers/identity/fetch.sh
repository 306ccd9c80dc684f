#!/bin/bash
# fetch.sh: gets Django OAuth Toolkit, an OpenID Connect provider, into .build/django-oauth. Nothing is installed.
set -eu
cd "$(dirname "$0")/../../.."
target=.build/django-oauth

[ ! -d $target ] || exit 0
rm -rf $target.new
/usr/bin/python3 -m pip install --quiet --root-user-action ignore --target $target.new \
    django-oauth-toolkit==3.4.2 django==5.2.20 oauthlib==5.0.0 jwcrypto==1.6.4
mv $target.new $target
