#include "mongodb/sink/document_edits.hpp"

namespace moldau::connectors::mongodb {
namespace {

/// Whether `path` is the listed one, or leads to it.
bool is_on_listed_path(std::string_view listed, std::string_view path) {
  if (const std::string_view top = listed.substr(0, listed.find('.'));
      top.size() > 1 && top != "**" && top.ends_with('*')) {
    return path.starts_with(top.substr(0, top.size() - 1));
  }
  while (!path.empty()) {
    if (listed.empty()) return false;
    const std::string_view wanted = take_until(listed, '.');
    if (const std::string_view part = take_until(path, '.'); wanted != "*" && wanted != part) return wanted == "**";
  }
  return true;
}

void add_kept(bson_builder& to, const bson_view& from, const std::string& path, std::span<const std::string> paths) {
  for (const bson_view& one : from) {
    const std::string own = from.is_array() ? path : (path.empty() ? "" : path + ".") + std::string(one.name);
    const auto leads_here = [&](const std::string& listed) { return !own.empty() && is_on_listed_path(listed, own); };
    if (!from.is_array() && std::ranges::none_of(paths, leads_here)) continue;
    if (!one.has_fields()) {
      to.add(one);
      continue;
    }
    add_kept(to.open(one.name, one.type), one, own, paths);
    to.close();
  }
}

/// Whether one part of a BlockList's path, such as "name", "na*" or "*", covers the field.
bool is_blocked_name(std::string_view part, std::string_view name) {
  return part.ends_with('*') ? name.starts_with(part.substr(0, part.find_last_not_of('*') + 1)) : part == name;
}

void add_undropped(bson_builder& to, const bson_view& from, std::string_view path) {
  std::string_view rest = path;
  const std::string_view first = take_until(rest, '.');
  const bool is_any_depth = first == "**" && !rest.empty();
  std::string dropped_here;
  if (is_any_depth && from.is_document()) {
    bson_builder kept;
    add_undropped(kept, from, rest);
    dropped_here = kept.finish();
  }
  for (const bson_view& one : dropped_here.empty() ? from : bson_view::of(dropped_here)) {
    std::string_view inner = from.is_array() || is_any_depth ? path : "";
    if (inner.empty() && is_blocked_name(first, one.name)) {
      // A final * leaves nested documents, as in the Java connector.
      if (rest.empty() && (first != "*" || !one.is_document())) continue;
      inner = rest;
    }
    if (inner.empty() || !one.has_fields()) {
      to.add(one);
      continue;
    }
    add_undropped(to.open(one.name, one.type), one, inner);
    to.close();
  }
}

void add_non_null(bson_builder& to, const bson_view& from) {
  for (const bson_view& one : from) {
    if (one.has_fields()) {
      add_non_null(to.open(one.name, one.type), one);
      to.close();
    } else if (from.is_array() || !one.is_null()) {
      to.add(one);
    }
  }
}

result<void> add_renamed(bson_builder& to, const bson_view& from, const std::string& path,
                         const connect::properties& renames) {
  std::vector<std::string_view> new_names;
  // Renamed fields move to the end, as in the Java connector.
  for (const bool adds_renamed : {false, true}) {
    for (const bson_view& one : from) {
      const auto found = renames.find(path + "." + std::string(one.name));
      const std::string_view name = found == renames.end() ? one.name : found->second;
      if ((name != one.name) != adds_renamed) continue;
      if (adds_renamed) {
        const bool stays = from[name] && !renames.contains(path + "." + std::string(name));
        if (stays || std::ranges::count(new_names, name) > 0) {
          return bad_data("field.renamer.mapping: the document already has a field " + std::string(name));
        }
        new_names.push_back(name);
      }
      if (!one.is_document()) {
        to.add(name, one);
        continue;
      }
      MOLDAU_TRY(add_renamed(to.open(name), one, path + "." + std::string(name), renames));
      to.close();
    }
  }
  return {};
}

void add_flattened(bson_builder& to, const bson_view& from, const std::string& prefix) {
  for (const bson_view& one : from) {
    if (one.is_document()) {
      add_flattened(to, one, prefix + std::string(one.name) + ".");
    } else {
      to.add(prefix + std::string(one.name), one);
    }
  }
}

}  // namespace

std::string keep_fields(const bson_view& document, std::span<const std::string> paths) {
  bson_builder out;
  add_kept(out, document, "", paths);
  return out.finish();
}

std::string drop_fields(const bson_view& document, std::span<const std::string> paths) {
  std::string current(document.bytes);
  for (const std::string& path : paths) {
    bson_builder out;
    add_undropped(out, bson_view::of(current), path);
    current = out.finish();
  }
  return current;
}

std::string without_nulls(const bson_view& document) {
  bson_builder out;
  add_non_null(out, document);
  return out.finish();
}

result<std::string> rename_fields(const bson_view& document, const std::string& root,
                                  const connect::properties& renames) {
  bson_builder out;
  MOLDAU_TRY(add_renamed(out, document, root, renames));
  return out.finish();
}

std::string flatten_fields(const bson_view& document) {
  bson_builder out;
  add_flattened(out, document, "");
  return out.finish();
}

}  // namespace moldau::connectors::mongodb
