#include "app/common/config/environment.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <string>
#include <vector>

#include "access/password.h"
#include "app/common/config/config.h"
#include "app/common/files.h"

namespace kvorum::app::environment_test {
namespace {

using Entries = std::vector<std::string>;

constexpr const char* kOneNode = "[[node]]\nid = 1\nresp_port = 7001\npeer_port = 8001\n";

Result<ClusterConfig> configure(const Entries& entries, const std::string& settings = "") {
  return parse_config("cluster = \"a\"\n" + settings + kOneNode, "c.toml", Environment(entries));
}

std::string refusal(const Entries& entries, const std::string& settings = "") {
  const auto config = configure(entries, settings);
  return config ? "none" : config.error().detail;
}

class EnvironmentFiles : public testing::Test {
 protected:
  void TearDown() override { std::filesystem::remove_all(folder_); }

  std::string file(const std::string& name, const std::string& text) const {
    EXPECT_TRUE(write_file(folder_ / name, text));
    return (folder_ / name).string();
  }

  std::filesystem::path folder_ =
      std::filesystem::temp_directory_path() / ("kvorum-environment-" + std::to_string(::getpid()));
};

TEST(EnvironmentVariables, ServiceLinksAndTheVariablesOfOtherToolsAreSkipped) {
  const Environment environment(Entries{
      "KVORUM_PORT=tcp://10.96.0.7:7001", "KVORUM_HTTP_PORT=tcp://[fd00::7]:9001",
      "KVORUM_SERVICE_HOST=10.96.0.7", "KVORUM_SERVICE_PORT=7001", "KVORUM_SERVICE_PORT_REDIS=7001",
      "KVORUM_PORT_7001_TCP=tcp://10.96.0.7:7001", "KVORUM_PORT_7001_TCP_ADDR=10.96.0.7",
      "KVORUM_HEADLESS_PORT_8001_TCP_PORT=8001", "KVORUM_PASSWORD=x", "KVORUM_OPTIONS=--faults",
      "KVORUM_BIN=x", "KVORUM_DATA=", "HOME=/root", "KVORUM_PEER_PORT=8002", "KVORUM_TYPO=1"});
  EXPECT_EQ(environment.names(), (Entries{"KVORUM_PEER_PORT", "KVORUM_TYPO"}));
}

TEST(EnvironmentVariables, OverrideKeysOfEveryType) {
  const auto config =
      configure({"KVORUM_CLUSTER=1234", "KVORUM_DATABASES=4\r", "KVORUM_REQUEST_TIMEOUT_MS=7s",
                 "KVORUM_RESERVE_BYTES=0", "KVORUM_MAX_VALUE_BYTES=2MiB", "KVORUM_TLS_REQUIRED=No",
                 "KVORUM_HTTP_ORIGINS=http://a, http://b", "KVORUM_LEVEL=sequential"},
                "databases = 2\nheartbeat_ms = 20\nhttp_origins = [\"*\"]\n");
  ASSERT_TRUE(config) << config.error().detail;
  EXPECT_EQ(config->cluster, ClusterId(0x1234));
  EXPECT_EQ(config->databases, 4U);
  EXPECT_EQ(config->heartbeat_ms, 20);
  EXPECT_EQ(config->request_timeout_ms, 7000);
  EXPECT_EQ(config->reserve_bytes, 0U);
  EXPECT_EQ(config->max_value_bytes, 2U << 20);
  EXPECT_FALSE(config->tls_required);
  EXPECT_EQ(config->http_origins, (Entries{"http://a", "http://b"}));
  EXPECT_EQ(config->level, "sequential");
}

TEST(EnvironmentVariables, TurnOnMaintNotificationsAlsoForANodeThatJoins) {
  EXPECT_FALSE(configure({}).value().maint_notifications);
  const auto config = configure({"KVORUM_MAINT_NOTIFICATIONS=yes"}).value();
  EXPECT_TRUE(parse_config(format_config(config), "c.toml").value().maint_notifications);
}

TEST(EnvironmentVariables, SetThePortsOfTheNode) {
  const Environment environment(Entries{"KVORUM_HTTP_PORT=80"});
  EXPECT_EQ(with_port_variables({}, environment)->http_port, 80);
}

TEST(EnvironmentVariables, ReplicaCountsMustFitOnlyTheNodesThatBootstrap) {
  const Entries entries{"KVORUM_LEVEL=quorum", "KVORUM_N=3"};
  EXPECT_NE(refusal(entries).find("must not exceed the 1 node"), std::string::npos);
  EXPECT_TRUE(parse_config(std::string("cluster = \"a\"\n") + kOneNode, "c.toml",
                           Environment(entries), false));
}

TEST(EnvironmentVariables, AnErrorNamesTheVariableAndTheCause) {
  EXPECT_EQ(refusal({"KVORUM_DATABASES=many"}),
            "KVORUM_DATABASES: databases must be a whole number");
  EXPECT_EQ(refusal({"KVORUM_DATABASES=17"}), "KVORUM_DATABASES: databases must be from 1 to 16");
  EXPECT_EQ(refusal({"KVORUM_TLS_REQUIRED=maybe"}),
            "KVORUM_TLS_REQUIRED: tls_required must be true or false");
  EXPECT_EQ(refusal({"KVORUM_HEARTBEAT_MS=200"}),
            "KVORUM_HEARTBEAT_MS: election_timeout_ms must be at least twice heartbeat_ms");
  EXPECT_EQ(refusal({"KVORUM_TLS=/nonexistent/tls.crt"}),
            "KVORUM_TLS: /nonexistent/tls.crt: No such file or directory");
  EXPECT_EQ(refusal({"KVORUM_TLS_KEY=-----BEGIN PRIVATE KEY-----\nsecret"}),
            "KVORUM_TLS_KEY must be the path of a file, not its contents");
  EXPECT_EQ(refusal({"KVORUM_TLS_CLIENTS_PROVE=true"}),
            "KVORUM_TLS_CLIENTS_PROVE: tls_certificate is missing");
  EXPECT_EQ(refusal({"KVORUM_REQUIREPASS=a", "KVORUM_REQUIREPASS_FILE=b"}),
            "KVORUM_REQUIREPASS and KVORUM_REQUIREPASS_FILE are both set; remove one");
}

TEST_F(EnvironmentFiles, APasswordFileMayBeSavedByAnyEditor) {
  for (const auto& text : Entries{"p w", "p w\n", "p w\r\n", "p w\n\n", "\xef\xbb\xbfp w\r\n"}) {
    const auto config = configure({"KVORUM_REQUIREPASS_FILE=" + file("password", text)});
    ASSERT_TRUE(config) << config.error().detail;
    EXPECT_EQ(config->password, access::hash_password("p w"));
  }
  const auto utf16 = file("password", std::string("p\0w\0\n\0", 6));
  EXPECT_NE(refusal({"KVORUM_REQUIREPASS_FILE=" + utf16}).find("not UTF-8"), std::string::npos);
  const auto empty = file("password", "\n");
  EXPECT_EQ(refusal({"KVORUM_REQUIREPASS_FILE=" + empty}),
            "KVORUM_REQUIREPASS_FILE: " + empty + ": its first line is empty");
}

TEST_F(EnvironmentFiles, ThePeerSecretIsTextOrAFileAndIsNeverWritten) {
  const std::string secret(32, 's');
  const auto path = file("secret", secret);
  const auto config = configure({"KVORUM_PEER_SECRET=" + secret});
  ASSERT_TRUE(config) << config.error().detail;
  EXPECT_EQ(config->peer_secret_text, secret);
  EXPECT_EQ(format_config(*config).find(secret), std::string::npos);
  EXPECT_EQ(configure({"KVORUM_PEER_SECRET_FILE=" + path})->peer_secret, path);
  EXPECT_EQ(refusal({"KVORUM_PEER_SECRET=" + path}),
            "KVORUM_PEER_SECRET: this is a path; name a file with KVORUM_PEER_SECRET_FILE");
}

TEST_F(EnvironmentFiles, SeparateTlsFilesAreRelativeToTheConfiguration) {
  const auto path = file("cluster.toml", std::string("cluster = \"a\"\ntls_certificate = \"c\"\n"
                                                     "tls_key = \"k\"\ntls_ca = \"a\"\n") +
                                             kOneNode);
  const auto other_ca = file("other/ca.crt", "");
  const auto config = load_config(path, Environment(Entries{"KVORUM_TLS_CA=" + other_ca}));
  ASSERT_TRUE(config) << config.error().detail;
  EXPECT_EQ(config->tls, (folder_ / "c").string());
  EXPECT_EQ(config->tls_key, (folder_ / "k").string());
  EXPECT_EQ(config->tls_ca, other_ca);
  EXPECT_EQ(parse_config(format_config(*config), "c.toml")->tls_key, config->tls_key);
  EXPECT_EQ(refusal({}, "tls = \"a\"\ntls_certificate = \"b\"\n"),
            "c.toml:3: set either tls or tls_certificate, not both");
  EXPECT_EQ(refusal({}, "tls_key = \"k\"\n"), "c.toml:2: tls_certificate is missing");
}

}  // namespace
}  // namespace kvorum::app::environment_test
