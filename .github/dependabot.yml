# After an update of Python packages, run `make lock`, so that all pinned files agree.
version: 2
updates:
  - package-ecosystem: pip
    directories: [/, /requirements]
    exclude-paths: ["**/lowest.txt"]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups:
      packages: { patterns: ["*"] }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups:
      actions: { patterns: ["*"] }
