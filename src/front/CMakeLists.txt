find_package(nlohmann_json REQUIRED)
find_package(prometheus-cpp REQUIRED)
kvorum_library(front
  SOURCES http_admin.cc http_front.cc http_kv.cc http_list.cc http_login.cc http_older.cc
          http_origin.cc http_parser.cc http_response.cc http_router.cc http_scan.cc http_target.cc
          json_body.cc json_value.cc memcached_front.cc memcached_parser.cc metrics.cc
          three_byte_front.cc advice_json.cc http_advice.cc
          http_cluster.cc http_console.cc http_keys.cc http_policies.cc http_replicas.cc
          health_json.cc http_health.cc http_trust.cc status_json.cc
  DEPS base model wire access
  LIBS nlohmann_json::nlohmann_json prometheus-cpp::core fmt
  TESTS http_admin_test.cc http_console_test.cc http_keys_test.cc http_policies_test.cc
        http_health_test.cc
        http_login_test.cc http_test.cc memcached_front_test.cc three_byte_front_test.cc)

kvorum_page(front console/page.html kConsolePage)
kvorum_page(front console/style.css kConsoleStyle)
kvorum_page(front console/advice_view.js kConsoleAdviceView)
kvorum_page(front console/api.js kConsoleApi)
kvorum_page(front console/browser_view.js kConsoleBrowserView)
kvorum_page(front console/bytes.js kConsoleBytes)
kvorum_page(front console/cluster_view.js kConsoleClusterView)
kvorum_page(front console/dom.js kConsoleDom)
kvorum_page(front console/event_view.js kConsoleEventView)
kvorum_page(front console/graph.js kConsoleGraph)
kvorum_page(front console/health_view.js kConsoleHealthView)
kvorum_page(front console/key_view.js kConsoleKeyView)
kvorum_page(front console/key_write.js kConsoleKeyWrite)
kvorum_page(front console/keyspace_field.js kConsoleKeyspaceField)
kvorum_page(front console/link_map.js kConsoleLinkMap)
kvorum_page(front console/main.js kConsoleMain)
kvorum_page(front console/policy_view.js kConsolePolicyView)
kvorum_page(front console/rate_view.js kConsoleRateView)
kvorum_page(front console/resource_view.js kConsoleResourceView)
kvorum_page(front console/staleness_view.js kConsoleStalenessView)
kvorum_page(front console/tabs.js kConsoleTabs)
kvorum_page(front console/vector_view.js kConsoleVectorView)

kvorum_fuzz(http_fuzz http_fuzz.cc front)
kvorum_fuzz(front_fuzz front_fuzz.cc front)
