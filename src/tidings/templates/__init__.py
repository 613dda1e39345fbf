"""The template service: the content of notifications, in versions that never change.

To change or add a ready-made template:

1. Put its files into `src/tidings/templates/ready_made`, in every language that the others have, with a
   sample. Their format is in docs/templates.md#a-template-as-files.
2. `tidings templates lint --folder src/tidings/templates/ready_made` must find nothing.
3. Check how it looks, light and dark, with `tidings templates render <id> --file --folder … --output …`, and
   renew its picture (docs/contributing/checklists.md#renew-the-pictures).
4. Add a row to `docs/templates.md`.
"""
