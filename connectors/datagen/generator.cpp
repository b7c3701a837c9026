#include "generator.hpp"

#include <algorithm>

#include "core/values/json_nesting.hpp"

namespace moldau::connectors::datagen {
namespace {

/// Also removes a byte-order mark.
std::string without_comments(std::string_view text) {
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  std::string out;
  for (values::json_nesting nesting; !text.empty();) {
    std::size_t size = 1;
    if (!nesting.is_in_string() && (text.starts_with("//") || text.starts_with("/*"))) {
      const std::string_view end = text[1] == '/' ? "\n" : "*/";
      size = std::min(text.find(end, 2), text.size()) + end.size();
      out += ' ';
    } else {
      nesting.add(text.front());
      out += text.front();
    }
    text.remove_prefix(std::min(size, text.size()));
  }
  return out;
}

}  // namespace

result<record_generator> record_generator::make(std::string_view schema_text, std::uint64_t first_position) {
  record_generator out;
  MOLDAU_TRY_ASSIGN(out.types_, schema::avro::type_tree::parse(without_comments(schema_text)));
  const schema::avro::type& root = out.types_->root();
  if (root.kind != schema::avro::kind::record) return fail(errc::invalid_argument, "the schema must be an Avro record");
  MOLDAU_TRY_ASSIGN(out.maker_, compile_maker(root, first_position, out.warnings_));
  MOLDAU_TRY_ASSIGN(out.plan_, schema::avro::make_connect_plan(root, {}));
  return out;
}

result<connect::value> record_generator::next(std::uint64_t seed) {
  record_draft draft{.random = random_source(seed)};
  MOLDAU_TRY(maker_(draft));
  last_bytes_ = draft.bytes.size();
  return schema::avro::decode_for_connect(plan_, as_bytes(draft.bytes), {});
}

}  // namespace moldau::connectors::datagen
