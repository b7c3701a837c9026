#include <fmt/format.h>
#include <gtest/gtest.h>

#include <optional>
#include <utility>

#include "cluster.hpp"
#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/delete_acls_request.hpp"
#include "core/wire/protocol/delete_acls_response.hpp"
#include "server/metadata/acl_index.hpp"

namespace moldau::metadata {
namespace {

TEST(AclIndex, FindsWhatAScanFinds) {
  std::map<uuid, acl> acls;
  for (const char* name : {"*", "*a", "a", "ab", "abc", "b"}) {
    for (const acl_pattern pattern : {acl_pattern::literal, acl_pattern::prefixed}) {
      for (const char* principal : {"User:*", "User:a", "User:b"}) {
        const uuid id = small_uuid(static_cast<std::uint8_t>(acls.size()));
        acls[id] = {.resource_name = name, .pattern_type = std::to_underlying(pattern), .principal = principal};
      }
    }
  }
  acl_index index(acls);
  using text = std::optional<std::string_view>;
  for (const text name : {text(), text(""), text("*"), text("*ab"), text("a"), text("abc"), text("abcd"), text("c")}) {
    for (const acl_pattern pattern :
         {acl_pattern::any, acl_pattern::match, acl_pattern::literal, acl_pattern::prefixed}) {
      for (const text principal : {text(), text("User:*"), text("User:a"), text("User:c")}) {
        const acl_filter filter{.name = name, .pattern = pattern, .principal = principal};
        std::vector<const acl_index::entry*> scanned;
        for (const auto& stored : acls) {
          if (filter.matches(stored.second)) scanned.push_back(&stored);
        }
        EXPECT_TRUE(index.find(filter) == scanned)
            << name.value_or("-") << ' ' << static_cast<int>(pattern) << ' ' << principal.value_or("-");
      }
    }
  }
}

class ControllerAcls : public cluster {
 protected:
  static constexpr std::size_t acl_count = 2000;

  /// Allows each user to read the topic of the same number.
  ControllerAcls() {
    for (std::size_t i = 0; i < acl_count; ++i) {
      topic_names_.push_back(fmt::format("topic-{}", i));
      principals_.push_back(fmt::format("User:{}", i));
    }
    wire::protocol::create_acls_request request;
    for (std::size_t i = 0; i < acl_count; ++i) {
      auto& one = request.creations.emplace_back();
      one.resource_type = std::to_underlying(acl_resource::topic);
      one.resource_name = topic_names_[i];
      one.resource_pattern_type = std::to_underlying(acl_pattern::literal);
      one.principal = principals_[i];
      one.host = acl_wildcard;
      one.operation = std::to_underlying(acl_operation::read);
      one.permission_type = std::to_underlying(acl_permission::allow);
    }
    EXPECT_EQ(append(controller_->create_acls(request, now_ms_, strings_)).records.size(), acl_count);
  }

  /// Adds a filter that matches every ACL.
  auto& add_filter() {
    auto& one = deletion_.filters.emplace_back();
    one.resource_type_filter = std::to_underlying(acl_resource::any);
    one.resource_name_filter.reset();
    one.pattern_type_filter = std::to_underlying(acl_pattern::any);
    one.principal_filter.reset();
    one.host_filter.reset();
    one.operation = std::to_underlying(acl_operation::any);
    one.permission_type = std::to_underlying(acl_permission::any);
    return one;
  }

  std::vector<std::string> topic_names_;
  std::vector<std::string> principals_;
  wire::protocol::delete_acls_request deletion_;
  wire::arena strings_;
};

TEST_F(ControllerAcls, DeletesManyAclsByNameOrByPrincipal) {
  // Scans would need more comparisons than one request may make.
  constexpr std::size_t deleted = 1500;
  for (std::size_t i = 0; i < deleted; i += 2) {
    add_filter().resource_name_filter = topic_names_[i];
    add_filter().principal_filter = principals_[i + 1];
  }
  const auto done = append(controller_->delete_acls(deletion_, now_ms_, strings_));
  ASSERT_EQ(done.records.size(), deleted);
  for (std::size_t i = 0; i < deleted; ++i) {
    const auto& found = done.response.filter_results[i].matching_acls;
    ASSERT_EQ(found.size(), 1U);
    EXPECT_EQ(found.front().resource_name, topic_names_[i]);
  }
}

TEST_F(ControllerAcls, RefusesTooManyComparisonsAndDeletesNothing) {
  add_filter().resource_name_filter = topic_names_[0];
  // Each comparison with a long string counts many times.
  const std::string host(30'000, 'h');
  for (int i = 0; i < 20; ++i) add_filter().host_filter = host;
  const auto done = append(controller_->delete_acls(deletion_, now_ms_, strings_));
  EXPECT_TRUE(done.records.empty());
  ASSERT_EQ(done.response.filter_results.size(), deletion_.filters.size());
  for (const auto& one : done.response.filter_results) {
    EXPECT_EQ(one.error_code, errc::invalid_request);
    EXPECT_TRUE(one.error_message.value_or("").contains("Send fewer filters"));
    EXPECT_TRUE(one.matching_acls.empty());
  }
}

}  // namespace
}  // namespace moldau::metadata
