#include "admin/manifest/yaml.hpp"

#include <fmt/format.h>
#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/exceptions.h>
#include <yaml-cpp/parser.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <utility>

#include "moldau/connect/utf8.hpp"

namespace moldau::manifest {
namespace {

constexpr std::size_t depth_max = 64;
constexpr std::size_t tree_bytes_max = std::size_t{128} << 20U;
/// The scanner buffers a whole collection in brackets before its first event, at some hundred bytes a token.
constexpr std::ptrdiff_t flow_tokens_max = 500'000;

bool is_known_tag(std::string_view tag) {
  return tag == "?" || tag == "!" || (tag.starts_with("tag:yaml.org,2002:") && !tag.ends_with(":binary"));
}

/// Only an exception stops the parser, so the handlers throw.
class tree_builder final : public YAML::EventHandler {
 public:
  std::vector<yaml_node> documents;
  int last_line = 1;

  void OnDocumentStart(const YAML::Mark& at) override {
    // At a stray comma, the parser would return empty documents forever.
    if (std::exchange(document_start_, at.pos) == at.pos) throw YAML::ParserException(at, "unexpected character");
    anchors_.clear();
  }
  void OnDocumentEnd() override {}
  void OnNull(const YAML::Mark& at, YAML::anchor_t anchor) override { add_leaf({}, at, anchor); }
  void OnScalar(const YAML::Mark& at, const std::string& tag, YAML::anchor_t anchor, const std::string& text) override {
    if (!connect::is_utf8(text)) throw YAML::ParserException(at, "this text isn't UTF-8; save the file as UTF-8");
    add_leaf(
        {.type = yaml_node::form::scalar, .has_unknown_tag = !is_known_tag(tag), .is_plain = tag == "?", .text = text},
        at, anchor);
  }
  void OnAlias(const YAML::Mark& at, YAML::anchor_t anchor) override {
    const auto found = anchors_.find(anchor);
    if (found == anchors_.end()) throw YAML::ParserException(at, "an alias can't be inside its own anchor");
    add_leaf(found->second, at, YAML::NullAnchor);
  }
  void OnSequenceStart(const YAML::Mark& at, const std::string&, YAML::anchor_t anchor,
                       YAML::EmitterStyle::value) override {
    begin_collection(yaml_node::form::list, at, anchor);
  }
  void OnMapStart(const YAML::Mark& at, const std::string&, YAML::anchor_t anchor, YAML::EmitterStyle::value) override {
    begin_collection(yaml_node::form::map, at, anchor);
  }
  void OnSequenceEnd() override { end_collection(); }
  void OnMapEnd() override { end_collection(); }

 private:
  struct collection {
    yaml_node node;
    YAML::Mark start;
    YAML::anchor_t anchor;
    std::optional<yaml_node> pending_key = {};
    std::set<std::string> keys = {};
    /// The members that `<<` brings. The map's own win over them.
    std::vector<yaml_node> merged = {};
  };

  void charge(const yaml_node& node, std::size_t depth, const YAML::Mark& at) {
    bytes_ += sizeof(yaml_node) + node.key.size() + node.text.size();
    if (depth > depth_max) throw YAML::ParserException(at, fmt::format("more than {} levels are nested", depth_max));
    if (bytes_ > tree_bytes_max) throw YAML::ParserException(at, "the file has too many values or aliases; split it");
    for (const yaml_node& item : node.items) charge(item, depth + 1, at);
  }

  void add_leaf(yaml_node node, const YAML::Mark& at, YAML::anchor_t anchor) {
    last_line = at.line + 1;
    charge(node, open_.size(), at);
    attach(std::move(node), at, anchor);
  }

  void begin_collection(yaml_node::form type, const YAML::Mark& at, YAML::anchor_t anchor) {
    open_.push_back({.node = {.type = type}, .start = at, .anchor = anchor});
    charge(open_.back().node, open_.size(), at);
  }

  void end_collection() {
    collection done = std::move(open_.back());
    open_.pop_back();
    for (yaml_node& member : done.merged) {
      if (done.keys.insert(member.key).second) done.node.items.push_back(std::move(member));
    }
    attach(std::move(done.node), done.start, done.anchor);
  }

  void attach(yaml_node node, const YAML::Mark& at, YAML::anchor_t anchor) {
    node.line = at.line + 1;
    if (anchor != YAML::NullAnchor) {
      charge(node, open_.size(), at);
      anchors_[anchor] = node;
    }
    if (open_.empty()) {
      if (!node.is_null()) documents.push_back(std::move(node));
    } else if (open_.back().node.type == yaml_node::form::list) {
      open_.back().node.items.push_back(std::move(node));
    } else if (open_.back().pending_key) {
      add_value(open_.back(), std::move(node), at);
    } else {
      add_key(open_.back(), std::move(node), at);
    }
  }

  static void add_key(collection& map, yaml_node key, const YAML::Mark& at) {
    if (key.type != yaml_node::form::scalar) throw YAML::ParserException(at, "a key must be text");
    if (!map.keys.insert(key.text).second)
      throw YAML::ParserException(at, fmt::format("the key '{}' is given twice", key.text));
    map.pending_key = std::move(key);
  }

  static void add_value(collection& map, yaml_node value, const YAML::Mark& at) {
    value.key = std::move(map.pending_key->text);
    value.line = map.pending_key->line;
    map.pending_key.reset();
    const auto merge = [&](yaml_node& other) {
      if (other.type != yaml_node::form::map) throw YAML::ParserException(at, "'<<' takes a map, or a list of maps");
      for (yaml_node& member : other.items) map.merged.push_back(std::move(member));
    };
    if (value.key != "<<") {
      map.node.items.push_back(std::move(value));
    } else if (value.type == yaml_node::form::list) {
      std::ranges::for_each(value.items, merge);
    } else {
      merge(value);
    }
  }

  std::vector<collection> open_;
  std::map<YAML::anchor_t, yaml_node> anchors_;
  std::size_t bytes_ = 0;
  int document_start_ = -1;
};

/// The parser accepts an open quote at the end of a file, but not before another document.
void append_empty_document(std::string& text) {
  const auto encode = [&](char letter) {
    if (text.starts_with("\xFF\xFE")) return std::string{letter, '\0'};
    return text.starts_with("\xFE\xFF") ? std::string{'\0', letter} : std::string{letter};
  };
  if (!text.ends_with(encode('\n'))) text += encode('\n');
  for (const char letter : std::string_view("---\n")) text += encode(letter);
}

}  // namespace

const yaml_node& yaml_node::operator[](std::string_view name) const {
  static const yaml_node missing;
  const auto found = std::ranges::find(items, name, &yaml_node::key);
  return found == items.end() ? missing : *found;
}

result<std::vector<yaml_node>> parse_yaml(std::string text, std::string_view path) {
  const auto is_flow_token = [](char letter) { return letter == '[' || letter == '{' || letter == ','; };
  if (text.size() > file_bytes_max || std::ranges::count_if(text, is_flow_token) > flow_tokens_max)
    return fail(errc::invalid_argument, fmt::format("{}: the file has too many values; split it", path));
  if (!text.contains('\n') && !text.contains('\0')) std::ranges::replace(text, '\r', '\n');
  append_empty_document(text);
  std::istringstream input(text);
  tree_builder builder;
  try {
    YAML::Parser parser(input);
    while (parser.HandleNextDocument(builder)) {
    }
  } catch (const YAML::Exception& why) {
    if (why.msg == YAML::ErrorMsg::DOC_IN_SCALAR)
      return fail(errc::invalid_argument, fmt::format("{}:{}: a quote isn't closed", path, builder.last_line));
    const std::string_view hint = text.contains("{{")     ? ". If this is a template, render it first"
                                  : text.contains("\n\t") ? ". Indent with spaces instead of tabs"
                                                          : "";
    return fail(errc::invalid_argument,
                fmt::format("{}:{}: invalid YAML: {}{}", path, why.mark.line + 1, why.msg, hint));
  }
  return std::move(builder.documents);
}

}  // namespace moldau::manifest
