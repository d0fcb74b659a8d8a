name: Bug report
description: Something fails, or behaves differently from Apache Kafka.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >-
        This report is public, so remove passwords, keys and personal data from anything you paste.
        Report vulnerabilities privately, on this repository's **Security** page.
  - type: textarea
    id: behaviour
    attributes:
      label: What happened, and what did you expect?
      description: Include the full error message. If you have tried the same with Apache Kafka, tell us what it did.
    validations: { required: true }
  - type: textarea
    id: steps
    attributes:
      label: How can we reproduce it?
      description: A few commands, a short program or a failing simulation seed is ideal.
    validations: { required: true }
  - type: textarea
    id: environment
    attributes:
      label: Environment
      value: |
        - Ottla version (`ottla --version`):
        - Installed with (pip, uv, pipx, Poetry, the image or a checkout):
        - Python version and operating system:
        - Client library and version:
    validations: { required: true }
  - type: textarea
    id: logs
    attributes:
      label: Logs
      description: For a cluster problem, include the output of `ottla status`.
      render: text
