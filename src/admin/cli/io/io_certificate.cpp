#include "admin/cli/io/io_certificate.hpp"

#include "core/rt/loop_thread.hpp"
#include "core/security/tls/context.hpp"
#include "moldau/client/io_thread.hpp"

namespace moldau::cli::io {

std::string own_certificate_subject(const client::properties& all) {
  namespace tls = security::tls;
  const auto settings = tls::read_settings(all);
  if (!settings) return {};
  const auto thread = client::io_thread::start();
  const auto loaded = tls::context::load(thread->loop()->world().files(), *settings, tls::side::client);
  if (!loaded) return {};
  const auto& certificate = (*loaded)->certificate();
  return certificate ? certificate->subject : "";
}

}  // namespace moldau::cli::io
