#include "server/broker/access/authorizer.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/broker/access/client_address.hpp"
#include "server/metadata/records.hpp"

namespace moldau::broker {

using metadata::acl_operation;

authorizer::authorizer(config::access_settings settings, decltype(metadata::image::acls) acls,
                       std::int16_t metadata_version)
    : settings_(std::move(settings)), acls_(std::move(acls)), metadata_version_(metadata_version) {}

authorizer::authorizer(config::access_settings settings, const metadata::image& image)
    : authorizer(std::move(settings), image.acls, image.metadata_version()) {
  for (const auto& [id, one] : *acls_) add_rule(one);
}

rt::task<std::shared_ptr<const authorizer>> authorizer::build(rt::world& world, config::access_settings settings,
                                                              const metadata::image& image) {
  constexpr std::size_t acls_per_slice = 4096;
  std::shared_ptr<authorizer> out(new authorizer(std::move(settings), image.acls, image.metadata_version()));
  std::size_t added = 0;
  for (const auto& stored : *out->acls_) {
    out->add_rule(stored.second);
    if (++added % acls_per_slice == 0) co_await world.sleep_for(std::chrono::milliseconds(1));
  }
  co_return std::shared_ptr<const authorizer>(std::move(out));
}

void authorizer::add_rule(const metadata::acl& one) {
  resource_rules& of_type = rules_[static_cast<metadata::acl_resource>(one.resource_type)];
  const bool is_prefix = static_cast<metadata::acl_pattern>(one.pattern_type) == metadata::acl_pattern::prefixed;
  if (is_prefix) of_type.prefix_lengths.insert(one.resource_name.size());
  rules_by_name& by_name = is_prefix ? of_type.prefixed : of_type.literal;
  rule added{.source = &one, .address = canonical_address(one.host)};
  // Earlier releases stored ranges and matched none. An upgrade alone must not let their clients in.
  if (!added.allows() || metadata::has_acl_address_ranges(metadata_version_)) {
    added.range = metadata::address_range::parse(one.host);
  }
  by_name[one.resource_name].push_back(std::move(added));
}

bool authorizer::rule::allows() const {
  return static_cast<metadata::acl_permission>(source->permission) == metadata::acl_permission::allow;
}

bool authorizer::rule::applies_to_client(const access_request& asked) const {
  return (source->principal == asked.principal || source->principal == "User:*") &&
         (address == metadata::acl_wildcard || address == asked.address || (range && range->contains(asked.address)));
}

bool authorizer::rule::covers(acl_operation operation) const {
  const auto own = static_cast<acl_operation>(source->operation);
  if (own == acl_operation::all || own == operation) return true;
  // Only allowing implies other operations: a client that is denied Read may still be allowed Describe.
  if (!allows()) return false;
  if (operation == acl_operation::describe_configs) return own == acl_operation::alter_configs;
  return operation == acl_operation::describe && (own == acl_operation::read || own == acl_operation::write ||
                                                  own == acl_operation::remove || own == acl_operation::alter);
}

authorizer::decision authorizer::decide(const access_request& asked) const {
  if (settings_.super_users.contains(asked.principal)) return {.allowed = true};
  bool has_acls = false;
  const metadata::acl* allowing = nullptr;
  const metadata::acl* denying = nullptr;
  const auto consult = [&](const rules_by_name& all, std::string_view name) {
    const auto found = all.find(name);
    if (found == all.end()) return;
    has_acls = true;
    for (const rule& one : found->second) {
      if (one.covers(asked.operation) && one.applies_to_client(asked)) (one.allows() ? allowing : denying) = one.source;
    }
  };
  if (const auto of_type = rules_.find(asked.resource); of_type != rules_.end()) {
    consult(of_type->second.literal, asked.name);
    consult(of_type->second.literal, metadata::acl_wildcard);
    for (const std::size_t length : of_type->second.prefix_lengths) {
      if (length > asked.name.size()) break;
      consult(of_type->second.prefixed, asked.name.substr(0, length));
    }
  }
  if (denying != nullptr) return {.allowed = false, .by = denying};
  if (allowing != nullptr) return {.allowed = true, .by = allowing};
  return {.allowed = !has_acls && settings_.allow_if_no_acl};
}

bool authorizer::allows_any(access_request asked) const {
  // No prefix and no literal matches the empty name: this covers super users, the wildcard and the default.
  asked.name = {};
  const decision for_unnamed = decide(asked);
  if (for_unnamed.allowed || for_unnamed.by != nullptr) return for_unnamed.allowed;
  const auto found = rules_.find(asked.resource);
  if (found == rules_.end()) return false;
  const resource_rules& of_type = found->second;
  const auto has_rule = [&](const rules_by_name& all, std::string_view name, bool allowing) {
    const auto rules = all.find(name);
    return rules != all.end() && std::ranges::any_of(rules->second, [&](const rule& one) {
             return one.allows() == allowing && one.covers(asked.operation) && one.applies_to_client(asked);
           });
  };
  const auto is_usable = [&](const rules_by_name& all, std::string_view name) {
    return has_rule(all, name, true) && !has_rule(all, name, false) &&
           std::ranges::none_of(of_type.prefix_lengths, [&](std::size_t length) {
             return length <= name.size() && has_rule(of_type.prefixed, name.substr(0, length), false);
           });
  };
  return std::ranges::any_of(of_type.literal, [&](const auto& one) { return is_usable(of_type.literal, one.first); }) ||
         std::ranges::any_of(of_type.prefixed, [&](const auto& one) { return is_usable(of_type.prefixed, one.first); });
}

}  // namespace moldau::broker
