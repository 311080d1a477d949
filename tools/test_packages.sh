# shellcheck shell=bash
# Installs what the tests need from npm and conda-forge. `./dev` sources this file.

# Optional. Without them, the tests with the newest servers and Python libraries are skipped.
newer_servers=(redis-server=8.8 valkey-server=9.1 "celery=5.6 redis-py=7.4 rq=2.4")

# For `./dev test`.
install_test_packages() {
  cmd_setup test
  install_npm_packages tests/clients
}

# For all other tests.
install_check_packages() {
  cmd_setup test check
  install_test_packages
  install_newer_servers
}

# Those of the directory's package-lock.json, unless they are installed.
install_npm_packages() {
  local installed=$1/node_modules/.installed-lock.json log
  cmp -s "$1/package-lock.json" "$installed" && return
  command -v npm >/dev/null || die "the tests and linters need Node.js 26 or later, with npm"
  say "installing the npm packages of $1"
  log=$(cd "$1" && npm ci --engine-strict --no-audit --no-fund 2>&1) ||
    die "npm ci failed in $1:"$'\n'"$log"
  cp "$1/package-lock.json" "$installed"
}

install_from_conda() {
  micromamba create -y -q -p "$1" --override-channels -c conda-forge "${@:2}"
}

# Each entry in build/servers/NAME, because both servers have a program named redis-server.
install_newer_servers() {
  local servers=$PWD/build/servers package
  [ "$(cat "$servers/packages.txt" 2>/dev/null)" != "${newer_servers[*]}" ] || return 0
  command -v micromamba >/dev/null || return 0
  say "installing ${newer_servers[*]} from conda-forge"
  rm -rf "$servers"
  for package in "${newer_servers[@]}"; do
    # shellcheck disable=SC2086  # an entry may have several packages
    if ! install_from_conda "$servers/${package%%=*}" $package; then
      say "$package is not available, so its tests are skipped"
      return
    fi
  done
  echo "${newer_servers[*]}" >"$servers/packages.txt"
}
