#pragma once

#include <initializer_list>
#include <pugixml.hpp>
#include <string>
#include <string_view>

/// Reads the XML of S3's responses as leniently as the AWS SDKs do, and writes that of requests.
namespace moldau::connectors::s3 {

/// Returns the root element, or an empty node if the body isn't XML. Names lose their namespace prefixes.
[[nodiscard]] pugi::xml_node parse_xml(pugi::xml_document& into, const std::string& body);

/// Servers give the root element various names, which the SDKs ignore. So one of its fields identifies a result too.
[[nodiscard]] bool is_result(const pugi::xml_node& root, std::string_view name,
                             std::initializer_list<const char*> fields);

/// Without the flag, a marker for the next page decides.
[[nodiscard]] bool is_truncated(const pugi::xml_node& listing, const char* marker);

/// S3 sends the status before it has done the work. So a 200 can have an error as its body, or XML that breaks off.
[[nodiscard]] bool has_failed_late(const std::string& body);

[[nodiscard]] std::string xml_text(const pugi::xml_document& document);

/// Keys are requested URL-encoded, because XML can't hold every character. Not all servers comply.
[[nodiscard]] std::string listed_key(const pugi::xml_node& listing, std::string_view text);

}  // namespace moldau::connectors::s3
