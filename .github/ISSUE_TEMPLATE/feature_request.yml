name: Feature request
description: Suggest an improvement to Ottla or its documentation.
labels: [enhancement]
body:
  - type: textarea
    id: problem
    attributes:
      label: What are you trying to do?
      description: Describe the task, and what makes it hard today.
    validations: { required: true }
  - type: textarea
    id: proposal
    attributes:
      label: What would help?
      description: If Apache Kafka or another library already does this, link to its documentation or KIP.
