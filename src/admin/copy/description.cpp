#include "admin/copy/description.hpp"

namespace moldau::copy {

void topic_facts::add_settings(const std::vector<client::config_entry>& entries) {
  for (const client::config_entry& one : entries) {
    if (one.name == config::mirror_property) {
      marker = config::mirror_marker::parse(one.value.value_or(""));
      if (!marker) failure = {errc::unsupported_version, "its moldau.mirror is of another version of moldau"};
    } else if (one.name == config::origin_property) {
      origin = config::topic_origin::parse(one.value.value_or(""));
    } else if (one.value) {
      settings[one.name] = {*one.value, one.source == client::config_source::topic,
                            one.source == client::config_source::default_value};
    }
  }
}

std::string topic_facts::setting(const std::string& name) const {
  const auto found = settings.find(name);
  return found == settings.end() ? "" : found->second.value;
}

}  // namespace moldau::copy
