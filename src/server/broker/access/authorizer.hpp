#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/config/access.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "server/metadata/acls.hpp"
#include "server/metadata/address_range.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

/// One operation that a client wants to perform on one resource.
struct access_request {
  /// "User:alice"
  std::string_view principal;
  /// In the form of `canonical_address`.
  std::string_view address;
  metadata::acl_operation operation;
  metadata::acl_resource resource;
  std::string_view name;
};

/// Decides by one image's ACLs as Kafka's StandardAuthorizer does (KIP-801). Immutable, and shared by all cores.
class authorizer {
 public:
  struct decision {
    bool allowed = false;
    /// The ACL that decided; null for a super user, and if none applies.
    const metadata::acl* by = nullptr;
  };

  authorizer(config::access_settings settings, const metadata::image& image);
  authorizer(const authorizer&) = delete;
  authorizer& operator=(const authorizer&) = delete;

  /// As the constructor, but lets the core do other work between slices of many ACLs. `image` must outlive the call.
  [[nodiscard]] static rt::task<std::shared_ptr<const authorizer>> build(rt::world& world,
                                                                         config::access_settings settings,
                                                                         const metadata::image& image);

  /// A super user may do everything. For others, an ACL that denies wins over one that allows.
  [[nodiscard]] decision decide(const access_request& asked) const;
  /// Whether the operation is allowed on at least one resource of the type (KIP-679). Ignores `asked.name`.
  [[nodiscard]] bool allows_any(access_request asked) const;

  [[nodiscard]] const config::access_settings& settings() const { return settings_; }
  /// Whether it was made from the same ACLs and metadata.version.
  [[nodiscard]] bool is_current(const metadata::image& image) const {
    return acls_.same_as(image.acls) && metadata_version_ == image.metadata_version();
  }

 private:
  struct rule {
    const metadata::acl* source = nullptr;
    std::string address;
    std::optional<metadata::address_range> range = {};

    [[nodiscard]] bool applies_to_client(const access_request& asked) const;
    [[nodiscard]] bool covers(metadata::acl_operation operation) const;
    [[nodiscard]] bool allows() const;
  };
  using rules_by_name = std::unordered_map<std::string_view, std::vector<rule>>;
  struct resource_rules {
    rules_by_name literal;
    rules_by_name prefixed;
    std::set<std::size_t> prefix_lengths;
  };

  /// Has no rules yet.
  authorizer(config::access_settings settings, decltype(metadata::image::acls) acls, std::int16_t metadata_version);
  void add_rule(const metadata::acl& one);

  config::access_settings settings_;
  /// Owns what `rules_` points to.
  decltype(metadata::image::acls) acls_;
  std::int16_t metadata_version_;
  std::map<metadata::acl_resource, resource_rules> rules_;
};

}  // namespace moldau::broker
