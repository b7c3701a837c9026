#include "s3_xml.hpp"

#include <algorithm>
#include <sstream>
#include <utility>

#include "common/http/url.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::connectors::s3 {
namespace {

struct prefix_remover final : pugi::xml_tree_walker {
  bool for_each(pugi::xml_node& node) override {
    const std::string name = node.name();
    if (name.contains(':')) node.set_name(name.substr(name.find(':') + 1).c_str());
    return true;
  }
};

}  // namespace

pugi::xml_node parse_xml(pugi::xml_document& into, const std::string& body) {
  if (!into.load_buffer(body.data(), body.size(), pugi::parse_default | pugi::parse_ws_pcdata_single)) return {};
  if (std::string_view(into.document_element().name()).contains(':')) {
    prefix_remover remover;
    into.traverse(remover);
  }
  return into.document_element();
}

bool is_result(const pugi::xml_node& root, std::string_view name, std::initializer_list<const char*> fields) {
  return root.name() == name || std::ranges::any_of(fields, [&](const char* one) { return !root.child(one).empty(); });
}

bool is_truncated(const pugi::xml_node& listing, const char* marker) {
  const std::string_view flag = connect::detail::trim(listing.child_value("IsTruncated"));
  if (flag.empty()) return *listing.child_value(marker) != '\0';
  return flag == "1" || connect::detail::equals_without_case(flag, "true");
}

bool has_failed_late(const std::string& body) {
  pugi::xml_document document;
  const pugi::xml_node root = parse_xml(document, body);
  if (!root.empty()) return std::string_view(root.name()) == "Error";
  const bool is_web_page = body.contains("<html") || body.contains("<HTML") || body.contains("<!");
  return connect::detail::trim(body).starts_with('<') && !is_web_page;
}

std::string xml_text(const pugi::xml_document& document) {
  std::ostringstream out;
  document.save(out, "", pugi::format_raw | pugi::format_no_declaration);
  return std::move(out).str();
}

std::string listed_key(const pugi::xml_node& listing, std::string_view text) {
  return std::string_view(listing.child_value("EncodingType")) == "url" ? form_decoded(text) : std::string(text);
}

}  // namespace moldau::connectors::s3
