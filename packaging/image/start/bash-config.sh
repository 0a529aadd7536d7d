# shellcheck shell=sh
# Start scripts for Confluent's image source this file, so that they end at the first error.
set -e
