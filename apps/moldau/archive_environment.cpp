#include "archive_environment.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "apps/common/system.hpp"

namespace moldau::app {

namespace {

constexpr std::array ca_bundles = {
    "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch, Gentoo
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // RHEL, Fedora, Amazon Linux
    "/etc/pki/tls/certs/ca-bundle.crt",                   // The same, by its older name
    "/etc/ssl/ca-bundle.pem",                             // SUSE
    "/etc/ssl/cert.pem",                                  // Alpine
};

bool file_exists(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(path, ignored);
}

// NOLINTBEGIN(concurrency-mt-unsafe): no other thread runs yet
bool has_variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr && *value != '\0';
}

void set_default_variable(const char* name, const std::filesystem::path& value) {
  if (!has_variable(name)) ::setenv(name, value.c_str(), 1);
}
// NOLINTEND(concurrency-mt-unsafe)

}  // namespace

void set_archive_environment() {
  const std::filesystem::path top = own_program().parent_path().parent_path();
  if (top.empty() || !file_exists(top / "share/moldau/platform.json")) return;
  set_default_variable("OPENSSL_MODULES", top / "lib/ossl-modules");
  set_default_variable("MARIADB_PLUGIN_DIR", top / "lib/mariadb");
  if (!file_exists("/usr/share/zoneinfo/Europe/London")) set_default_variable("TZDIR", top / "share/moldau/zoneinfo");
  if (!has_variable("SSL_CERT_DIR")) {
    // Without any bundle, error messages name the most common path.
    const auto* const found = std::ranges::find_if(ca_bundles, file_exists);
    set_default_variable("SSL_CERT_FILE", found == ca_bundles.end() ? ca_bundles.front() : *found);
  }
}

}  // namespace moldau::app
