// Keeps the node's authorizer and quotas in step with the metadata.
#include <chrono>
#include <memory>
#include <utility>

#include "broker/access/admission.hpp"
#include "broker/access/authorizer.hpp"
#include "broker/access/client_quotas.hpp"
#include "broker/node.hpp"
#include "broker/wiring/metadata_service.hpp"
#include "config/access.hpp"
#include "security/audit/log.hpp"

namespace moldau::broker {

result<void> node::open_audit_log() {
  const config::broker_config& config = *options_.config;
  const security::audit::log_options chosen{.directory = config.string("moldau.audit.dir"),
                                            .file_max_bytes = config.int64("moldau.audit.file.bytes"),
                                            .files_max = config.int32("moldau.audit.files")};
  if (chosen.directory.empty()) return {};
  const auto with_slash = [&](const std::string& path) { return rt::join_path(full_path(path), ""); };
  std::vector<std::string> data = config.log_dirs();
  data.push_back(config.metadata_log_dir());
  for (const std::string& one : data) {
    if (!with_slash(chosen.directory).starts_with(with_slash(one))) continue;
    return fail(errc::invalid_config, "moldau.audit.dir must be outside " + one + ", which may hold only partitions");
  }
  MOLDAU_TRY_ASSIGN(audit_log_, security::audit::log::open(main_world(), chosen, registry_));
  return {};
}

rt::task<void> node::close_audit_log() {
  if (audit_log_ == nullptr) co_return;
  co_await audit_log_->close();
  if (audit_log_->is_stuck() && options_.on_stop_blocked) options_.on_stop_blocked();
}

void node::update_access() {
  const metadata::image& image = *view_.image;
  if (view_.access == nullptr) {
    auto settings = config::access_settings_of(*options_.config);
    if (settings) view_.access = std::make_shared<const authorizer>(*std::move(settings), image);
  } else if (!view_.access->is_current(image)) {
    view_.access = std::make_shared<const authorizer>(view_.access->settings(), image);
  }

  if (image.client_quotas->empty()) {
    view_.quotas = nullptr;
  } else if (view_.quotas == nullptr || !view_.quotas->is_current(image)) {
    const auto before = std::exchange(view_.quotas, std::make_shared<const quota_table>(image));
    if (const std::size_t count = view_.quotas->unenforced(); count > (before == nullptr ? 0 : before->unenforced())) {
      log_.warn(
          "the metadata holds quotas that moldau doesn't enforce ({}): they are of an unknown kind, or name a host "
          "instead of an IP address. See 'moldau quota list'",
          count);
    }
  }
  if (!stopping_ && admission_->lacks_broker_addresses()) running_.spawn(admission_->learn_broker_addresses());
}

void node::login_ended(const std::string& listener, std::uint64_t ticket) {
  main_world().post([this, listener, ticket] {
    if (admission_->end_login(listener, ticket)) acceptor_->limits_changed();
  });
}

// The high watermark can't tell: a follower's never exceeds its own log, however far behind that is.
rt::task<void> node::await_acls(uuid incarnation) {
  while (!are_acls_loaded() && !stopping_ && !gives_up_) {
    const auto image = view_.image;
    const auto own = image->controllers->find(id());
    if (own != image->controllers->end() && own->second->incarnation == incarnation) {
      // The image may still be on its way to the cores.
      if (co_await metadata_->await_applied(image->provenance.last_offset + 1)) are_acls_loaded_ = true;
      co_return;
    }
    co_await pause(std::chrono::seconds(1));
  }
}

}  // namespace moldau::broker
