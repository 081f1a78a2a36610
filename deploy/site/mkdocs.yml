# `make site` builds docs/ with these settings. hooks.py adds the navigation, from docs/README.md.
site_name: weir
site_description: A Kafka-compatible broker in C
copyright: Apache Kafka is a trademark of the Apache Software Foundation, which has no part in weir.
docs_dir: ../../docs
site_dir: ../../build/site
use_directory_urls: false # so that a browser can also open the pages as files
hooks: [hooks.py]

# Each warning fails the build.
strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

# The pages load nothing from other hosts. So there are no web fonts, and no repo_url, with which the theme would ask GitHub for the stars.
theme:
  name: material
  custom_dir: theme
  font: false
  favicon: icon.svg
  logo: icon.svg
  features: [content.code.copy, navigation.sections, navigation.footer, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: custom
      accent: custom
      toggle: {icon: material/weather-night, name: Switch to dark}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: custom
      accent: custom
      toggle: {icon: material/weather-sunny, name: Switch to light}
extra_css: [colours.css, style.css, front.css] # hooks.py makes colours.css
