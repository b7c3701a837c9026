#include "admin/manifest/binding.hpp"

#include <algorithm>
#include <array>
#include <span>

#include "admin/manifest/specs.hpp"

namespace moldau::manifest {
namespace {

constexpr auto scope_kinds =
    std::to_array<std::string_view>({"topic", "user", "connector", "group", "transactionalId"});

std::span<const yaml_node> one_or_several(const yaml_node& node) {
  if (node.is_null() || node.type == yaml_node::form::list) return node.items;
  return {&node, 1};
}

std::vector<std::string> read_texts(const field_reader& in, const yaml_node& node) {
  std::vector<std::string> out;
  if (node.type == yaml_node::form::list && node.items.empty()) in.refuse(node, "'" + node.key + "' is empty");
  for (const yaml_node& one : one_or_several(node)) {
    if (one.is_null()) in.refuse(node, "'" + node.key + "' has an empty entry");
    out.push_back(in.text(one));
  }
  return out;
}

}  // namespace

bool is_binding(const yaml_node& document) {
  return document["kind"].text == binding_kind || document["apiVersion"].text.starts_with("moldau");
}

binding read_binding(const field_reader& in, const yaml_node& document) {
  in.check_fields(document, {"apiVersion", "kind", "metadata", "spec"});
  (void)in.choice(in.required(document, "apiVersion"), std::to_array<std::string_view>({"moldau/v1"}));
  (void)in.choice(in.required(document, "kind"), std::span(&binding_kind, 1));
  const yaml_node& spec = in.required(document, "spec");
  in.check_fields(spec, {"cluster", "worker", "scope", "grants"});
  binding out{.clusters = read_texts(in, in.required(spec, "cluster")),
              .workers = read_texts(in, spec["worker"]),
              .at = {.path = in.path, .line = document.line}};
  for (const yaml_node& field : spec.items) out.at.lines[field.key] = field.line;
  for (const std::string& entry : read_texts(in, in.required(spec, "scope"))) {
    const std::size_t colon = entry.find(':');
    const std::string type = colon == std::string::npos ? "" : entry.substr(0, colon);
    if (colon != std::string::npos && (std::ranges::count(scope_kinds, type) == 0 || colon + 1 == entry.size())) {
      in.refuse(spec["scope"], "'" + entry +
                                   "' is no scope: write a pattern such as shop-*, alone or after topic:, user:, "
                                   "connector:, group: or transactionalId:");
    }
    out.scope.emplace_back(type, entry.substr(colon + 1));
  }
  user granted;
  for (const yaml_node& rule : in.list(spec["grants"])) {
    in.check_fields(rule, {"resource", "operation", "operations"});
    read_acl_rule(in, rule, "*", granted);
  }
  out.grants = std::move(granted.acls);
  return out;
}

}  // namespace moldau::manifest
