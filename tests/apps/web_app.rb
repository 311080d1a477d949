# One visit to a site with Rails' cache. usage: web_app.rb URL. It prints the visits so far.
require "json"
require "logger"
require "active_support/all"

cache = ActiveSupport::Cache::RedisCacheStore.new(
  url: ARGV[0], error_handler: ->(method:, returning:, exception:) { raise exception }
)
cache.write_multi({ "rails:page" => "<p>", "rails:list" => [1] }, expires_in: 60)
raise "fetch" unless cache.fetch("rails:page") { "other" } == "<p>"
raise "unless_exist" if cache.write("rails:page", "other", unless_exist: true)
raise "read_multi" unless cache.read_multi("rails:page", "rails:list").size == 2
cache.delete_matched("rails:*")
raise "delete_matched" if cache.exist?("rails:list")
puts JSON.generate({ rails: cache.increment("rails", 1, expires_in: 3600) })
