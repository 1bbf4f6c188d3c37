require "rails"
require "active_record/railtie"
Bundler.require

class Application < Rails::Application
  config.eager_load = false
end
