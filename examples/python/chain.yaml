# ister test --input orders --output invoices --services chain.yaml
topics: [charges]
services:
  - name: billing
    command: python3 chain_billing.py
  - name: invoicing
    command: python3 chain_invoicing.py
