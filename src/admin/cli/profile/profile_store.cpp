#include "admin/cli/profile/profile_store.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <string_view>

#include "admin/cli/context.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_sources.hpp"
#include "admin/cli/io/io_user_files.hpp"
#include "admin/cli/text/property_text.hpp"
#include "admin/cli/text/table.hpp"
#include "core/config/text.hpp"

namespace moldau::cli::profiles {
namespace {

constexpr std::string_view suffix = ".properties";
constexpr std::size_t name_bytes_max = 100;

result<std::string> folder() {
  const auto variable = [](const char* name) { return io::provider_sources().environment(name).value_or(""); };
  if (const std::string base = variable("XDG_CONFIG_HOME"); !base.empty()) return base + "/moldau/profiles/";
  if (const std::string home = variable("HOME"); !home.empty()) return home + "/.config/moldau/profiles/";
  return fail(errc::invalid_argument, "profiles are kept in your home folder, but the variable HOME isn't set");
}

result<std::string> file_for(const std::string& name) {
  const auto is_allowed = [](unsigned char letter) {
    return std::isalnum(letter) != 0 || letter == '-' || letter == '_' || letter == '.';
  };
  if (name.empty() || name.size() > name_bytes_max || !std::ranges::all_of(name, is_allowed)) {
    return fail(errc::invalid_argument, fmt::format("a profile's name has up to {} letters, digits, '.', '-' and '_', "
                                                    "unlike '{}'",
                                                    name_bytes_max, printable(name)));
  }
  MOLDAU_TRY_ASSIGN(const std::string parent, folder());
  return fmt::format("{}{}{}", parent, name, suffix);
}

result<std::string> stored_choice() {
  const auto parent = folder();
  if (!parent || !io::path_exists(*parent + "current")) return std::string();
  MOLDAU_TRY_ASSIGN(const std::string text, io::read_file(*parent + "current"));
  return text.substr(0, text.find_first_of("\r\n"));
}

}  // namespace

result<std::vector<std::string>> names() {
  MOLDAU_TRY_ASSIGN(const std::string parent, folder());
  MOLDAU_TRY_ASSIGN(auto out, io::names_in_folder(parent));
  std::erase_if(out, [](const std::string& name) { return !name.ends_with(suffix); });
  for (std::string& name : out) name.resize(name.size() - suffix.size());
  return out;
}

result<std::string> path_of(const std::string& name) {
  MOLDAU_TRY_ASSIGN(std::string path, file_for(name));
  if (io::path_exists(path)) return path;
  MOLDAU_TRY_ASSIGN(const auto known, names());
  return fail(errc::invalid_argument,
              known.empty()
                  ? fmt::format("there is no profile '{0}'. Create it with 'moldau profile set {0} -b HOST:PORT'", name)
                  : fmt::format("there is no profile '{}'. The profiles are: {}", name, fmt::join(known, ", ")));
}

result<std::string> current() {
  if (const auto named = io::provider_sources().environment("MOLDAU_PROFILE")) return *named;
  return stored_choice();
}

result<void> make_current(const std::string& name) {
  MOLDAU_TRY_ASSIGN(const std::string parent, folder());
  if (name.empty()) return io::remove_file(parent + "current");
  MOLDAU_TRY(path_of(name));
  return io::write_private_file(parent + "current", name + "\n");
}

result<client::properties> read_all(const std::string& path) {
  client::properties of_registry;
  MOLDAU_TRY_ASSIGN(client::properties out, read_client_file(path, &of_registry));
  out.merge(of_registry);
  return out;
}

result<void> save(const std::string& name, const client::properties& content) {
  MOLDAU_TRY_ASSIGN(const std::string path, file_for(name));
  std::string text;
  for (const auto& [key, value] : content) text += fmt::format("{}={}\n", key, escape_property_value(value));
  return io::write_private_file(path, text);
}

result<void> remove(const std::string& name) {
  MOLDAU_TRY_ASSIGN(const std::string path, path_of(name));
  if (stored_choice().value_or("") == name) MOLDAU_TRY(make_current(""));
  return io::remove_file(path);
}

std::string value_in(const client::properties& from, const std::string& key) {
  const auto found = from.find(key);
  return found == from.end() ? std::string() : std::string(config::trimmed(found->second));
}

}  // namespace moldau::cli::profiles
